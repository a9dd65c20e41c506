package redisapi

import (
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Redis names the variable in a type error.
var variableInError = regexp.MustCompile(`(?:local|field|upvalue|global|method) '[^']*' \((a \w+ value)\)`)

func compareScript(t *testing.T, ours, theirs *raw, source string) {
	t.Helper()
	var replies [2]string
	for i, c := range []*raw{ours, theirs} {
		c.do(t, "DEL", "k")
		replies[i] = variableInError.ReplaceAllString(c.do(t, "EVAL", source, "1", "k", "3", "text"), "$1") + c.do(t, "GET", "k")
	}
	if replies[0] != replies[1] {
		t.Errorf("%s\n  got %.900q\nRedis %.900q", source, replies[0], replies[1])
	}
}

// show is a Lua function that prints its arguments.
const show = `local function show(...) local t = {} for i = 1, select('#', ...) do t[i] = tostring((select(i, ...))) end return table.concat(t, '|') end `

func TestScriptsMatchRedis(t *testing.T) {
	t.Parallel()
	ours, theirs := dialRaw(t, "tcp", start(t, newFake(t), Config{})), dialRaw(t, "tcp", redisServer(t))
	cases, err := os.ReadFile("testdata/scripts.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, protocol := range []string{"2", "3"} {
		ours.do(t, "HELLO", protocol)
		theirs.do(t, "HELLO", protocol)
		for source := range strings.SplitSeq(string(cases), "\n") {
			if values, ok := strings.CutPrefix(source, "="); ok {
				source = "return show(" + values + ")"
			}
			compareScript(t, ours, theirs, show+source)
		}
		if t.Failed() {
			return
		}
	}
	for _, n := range []int{11, 12, 13, 50, 100, 30_000} {
		compareScript(t, ours, theirs, "local t = {"+strings.Repeat("7,", n)+"x = 1, unpack{1, 2}} return {#t, t[1], t[#t], t.x}")
	}
}

// luaGrammar has the expansions of each symbol. The first one ends the recursion.
var luaGrammar = map[rune][]string{
	'V': {"a", "b", "c", "u"},
	'L': {"V", "V", "t.x", "t[1]", "t[7]", "t[V or 2]"},
	'N': {"1", "2.5", "'010'", "(N + N)", "(N % 3)", "(tonumber((E)) or 4)", "(N * N)", "#(N .. N)"},
	'E': {"L", "L", "nil", "true", "false", "N", "E and E", "E or E", "(E and E)", "(E or E)", "not E", "(E == E)", "N < N", "id(E, E)", "(id(E))", "...", "({E, x = E, E})[2]"},
	'S': {
		"L = E;", "V = E;", "L, L = E, E;", "V, V, V = E;", "V = E, E;", "local V;", "local V, V = E;", "log(E, E);", "S S", "do S end",
		"if E then S end", "if E then S elseif E then S else S end", "for i = 1, 2 do S if E then S break end S end",
		"while E do S break end", "repeat S until E or true;", "for k in next, {1, 2} do S end",
		"pcall(function(...) S error() end, E);", "later[#later + 1] = function() return V end;", "local function f(c) c = c and V; return c end log(f(E));",
	},
	'P': {"C", "CQ", "PP", "PP", "(P)", "()", "%b()", "%f[%w]", "(C)%1"},
	'C': {"a", "b", ".", "%a", "%d", "%s", "%p", "[^a]", "[a-c%d]", "[]-]", "%(", "^", "$"},
	'Q': {"*", "+", "-", "?"},
	'T': {"a", "b", "1", " ", "(T)", "-", "TT", "TTT"},
}

func expandLua(r *rand.Rand, text string, depth int) string {
	var out strings.Builder
	for _, symbol := range text {
		switch choices := luaGrammar[symbol]; {
		case choices == nil:
			out.WriteRune(symbol)
		case depth <= 0 && symbol != 'V':
			out.WriteString(expandLua(r, choices[0], 0))
		default:
			out.WriteString(expandLua(r, choices[r.IntN(len(choices))], depth-1))
		}
	}
	return out.String()
}

func TestRandomScriptsMatchRedis(t *testing.T) {
	t.Parallel()
	ours, theirs := dialRaw(t, "tcp", start(t, newFake(t), Config{})), dialRaw(t, "tcp", redisServer(t))
	r := rand.New(rand.NewPCG(*drawSeed, 0))
	const program = `local out, later, t, u = {}, {}, {}, 5 local function id(...) return ... end local function log(...) out[#out + 1] = show(...) end
		local function main(a, b, c, ...) S S S log(a, b, c, u, t.x, t[1], t[7]) end
		main(1, false, nil, 8, 9) for _, f in ipairs(later) do log(f()) end return out`
	const patterns = `local s, p = 'TTTT', 'PP' local out = {show(s:find(p)), show(s:match(p, 2)), show(s:gsub(p, '<%1>'))}
		for a, b in s:gmatch(p) do out[#out + 1] = show(a, b) end return out`
	for i := 0; i < draws(1000) && !t.Failed(); i++ {
		compareScript(t, ours, theirs, show+expandLua(r, program, 2+i%4))
		if i%10 == 0 { // its variables do not fit into the registers
			crowded := strings.Replace(program, "S S S", strings.Repeat("local z ", 143+i/10%8)+"local a, b, c = a, b, c S S S", 1)
			compareScript(t, ours, theirs, show+expandLua(r, crowded, 4))
		}
		compareScript(t, ours, theirs, show+expandLua(r, patterns, 3))
	}
}

// series joins n copies of text, in which # stands for their number.
func series(text, separator string, n int) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(text, "#", strconv.Itoa(i+1))
	}
	return strings.Join(parts, separator)
}

func TestUnusualLuaMatchesRedis(t *testing.T) {
	t.Parallel()
	ours, theirs := dialRaw(t, "tcp", start(t, newFake(t), Config{})), dialRaw(t, "tcp", redisServer(t))
	for _, source := range []string{
		`local goto = {goto = 1} function goto:goto() return 'goto' end return {goto:goto(), (next(goto)), "\"goto", [[goto]]} -- goto '`,
		`local t = {} function t.goto(goto) for goto = goto, 3 do return goto end end return t['goto'](2)`,
		`return show(pcall(function() return goto end))`,
		"local\fa\v= 1 --[= not long\n--[==[ ]] goto\n ]==] --[\nreturn a .. [=[\f--]]]=] .. '--\\\n' --[=",
		`return show(0x1p4, 0XAP1, 0x1p9999, 1e999, -1e999, 5., .5, 3e0, 007, 1 - -1, 2^-1, -2^2)`,
		"local f = function(a)\n(show)(a) end f(1); (f)(2) return 1;",
		"return redis.call('rpush', 'k', " + series("#", ",", 240) + ") + redis.call('del', 'k')",
		"return show((function(...) return " + series("#", ",", 200) + ", nil, ... end)(1, nil))",
		"return ('%d'):rep(220):format(" + series("#", ",", 220) + ")",
		"return show(" + series("#", ",", 80) + ", show(" + series("#", ",", 80) + ", (show(" + series("#", ",", 80) + "))))",
		"return " + series("#", " .. ", 190),
		series("local v# = #", " ", 198) + " local function f() v198 = v198 + v1 return f end f()() return show(v1, v150, v198)",
		"local " + series("v#", ",", 190) + " = 1, 2 v190 = 3 return show(v1, v2, v3, v189, v190)",
		"local " + series("v#", ",", 100) + " " + series("v#", ",", 100) + " = " + series("#", ",", 99) + " return show(v1, v99, v100)",
		"local t = {} " + series("t[#]", ",", 100) + " = " + series("-#", ",", 100) + " return t",
		series("local v# = #", " ", 180) + " local fs = {} for i = 1, 3 do local x, y = i fs[i] = function() x = x + 1 return show(x, y) end end " +
			"repeat local done = true until done return {fs[1](), fs[1](), fs[3]()}",
		"return cjson.encode(" + strings.Repeat("#{"+series("#", ",", 11)+",", 20) + "1" + strings.Repeat("}", 20) + ")",
		"local t = " + strings.Repeat("{"+series("f# = #", ",", 11)+", t = ", 20) + "1" + strings.Repeat("}", 20) + " return t" + strings.Repeat(".t", 20),
		"local x = 600 if x == 0 then " + series("elseif x == # then return #", " ", 900) + " end",
	} {
		if reply := theirs.do(t, "EVAL", show+source, "0"); strings.HasPrefix(reply, "-") {
			t.Errorf("%.100s: Redis replies %s", source, reply)
		}
		compareScript(t, ours, theirs, show+source)
	}
}
