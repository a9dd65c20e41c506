package redisapi

import (
	"math/rand/v2"
	"os"
	"regexp"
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
	ours, theirs := dialRaw(t, "tcp", start(t, newTransactional(t, 0), Config{})), dialRaw(t, "unix", redisServer(t))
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
	ours, theirs := dialRaw(t, "tcp", start(t, newTransactional(t, 0), Config{})), dialRaw(t, "unix", redisServer(t))
	r := rand.New(rand.NewPCG(*drawSeed, 0))
	const program = `local out, later, t, u = {}, {}, {}, 5 local function id(...) return ... end local function log(...) out[#out + 1] = show(...) end
		local function main(a, b, c, ...) S S S log(a, b, c, u, t.x, t[1], t[7]) end
		main(1, false, nil, 8, 9) for _, f in ipairs(later) do log(f()) end return out`
	const patterns = `local s, p = 'TTTT', 'PP' local out = {show(s:find(p)), show(s:match(p, 2)), show(s:gsub(p, '<%1>'))}
		for a, b in s:gmatch(p) do out[#out + 1] = show(a, b) end return out`
	for i := 0; i < 1000 && !t.Failed(); i++ {
		compareScript(t, ours, theirs, show+expandLua(r, program, 2+i%4))
		compareScript(t, ours, theirs, show+expandLua(r, patterns, 3))
	}
}
