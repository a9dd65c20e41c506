package script

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// echoHost answers each command with its last argument.
type echoHost struct{}

func (echoHost) Call(args [][]byte, from Caller) (resp.Value, error) {
	if string(args[0]) == "ignored?" && strconv.FormatBool(from.IgnoresReply()) != string(args[1]) {
		return resp.Value{}, errors.New("IgnoresReply is not " + string(args[1]))
	}
	return resp.Bulk(args[len(args)-1]), nil
}

func (echoHost) Permits([][]byte) (bool, error) { return true, nil }

func run(t testing.TB, source string, budget Budget, args ...[]byte) (string, error) {
	t.Helper()
	p, err := Compile([]byte(source))
	if err != nil {
		t.Fatal(err)
	}
	if budget.Deadline.IsZero() {
		budget.Deadline = time.Now().Add(5 * time.Minute)
	}
	reply, err := p.Run(Input{Args: args, Host: echoHost{}}, &budget)
	return string(reply), err
}

func TestEndlessScriptsAreAborted(t *testing.T) {
	t.Parallel()
	killed := make(chan struct{})
	close(killed)
	for _, source := range []string{
		`while true do end`,
		`local function f() return f() end f()`,
		`while true do pcall(function() while true do end end) end`,
		`xpcall(error, function() while true do end end)`,
		`coroutine.resume(coroutine.create(function() while true do end end))`,
		`local next = coroutine.wrap(function() while true do coroutine.yield() end end) while true do next() end`,
		`string.rep('a', 200):find(string.rep('.-', 20) .. 'b')`,
		`string.rep('a', 200):gsub(string.rep('a*', 20) .. 'b', '')`,
		`table.insert({}, -2e9, 1)`,
		`while true do loadstring('return 1') end`,
		`while true do redis.call('ping') end`,
	} {
		for budget, want := range map[Budget]error{
			{Quick: true}: ErrTime, {Deadline: time.Now().Add(20 * time.Millisecond)}: ErrTime, {Cancel: killed}: ErrKilled,
		} {
			if reply, err := run(t, source, budget); !errors.Is(err, want) {
				t.Errorf("%s with %+v: %q, %v", source, budget, reply, err)
			}
		}
	}
}

func TestMemoryAndDepthAreLimited(t *testing.T) {
	if testing.Short() {
		t.Skip("most of its scripts fill 64 MiB")
	}
	t.Parallel()
	const prelude = `local s, t = string.rep('x', 1e6), {} `
	for source, want := range map[string]error{
		`pcall(string.rep, s, 1e300)`:                        errRefused,
		`while true do s = s .. s end`:                       errRefused,
		`for i = 1, 1e3 do t[i] = s .. i end`:                errRefused,
		`for i = 1, 1e3 do t[s .. i] = 1 end`:                errRefused,
		`for i = 1, 1e3 do t[i] = (s .. i):gmatch('.') end`:  errRefused,
		`for i = 1, 1e3 do t[i] = redis.call('echo', s) end`: errRefused,
		`for i = 1, 1e3 do t[i] = s end table.concat(t)`:     errRefused,
		`for i = 1, 1e3 do t[i] = s end cmsgpack.pack(t)`:    errRefused,
		`s:gsub('.', s)`: errRefused,
		`cjson.decode('[' .. string.rep('{},', 1e6) .. '1]')`:                  errRefused,
		`local function f(...) return f(s .. 1, ...) end f()`:                  errRefused,
		`while true do t = {next = t} end`:                                     errRefused,
		`while true do local up = t t = function() return up end end`:          errRefused,
		`while true do coroutine.wrap(function() coroutine.yield() end)() end`: errRefused,
		`for i = 1, 1e3 do t[i] = s end return t`:                              errRefused,
		`local function f() f() end pcall(f)`:                                  ErrDepth,
		`local function f() pcall(f) end f()`:                                  ErrDepth,
		`local function f(...) f(1, 2, 3, ...) end f()`:                        ErrDepth,
		`local function f() coroutine.wrap(f)() end f()`:                       ErrDepth,
		`return setmetatable(t, {__index = function() return t.x end}).x`:      ErrDepth,
		`s:find(string.rep('x?', 1e5))`:                                        ErrDepth,
		`cmsgpack.unpack(string.rep('\145', 1e6))`:                             ErrDepth,
		`for i = 1, 200 do t = s .. i end -- garbage`:                          nil,
		`t[6e7] = 1 t = {[6e7] = 1} table.insert(t, 5e7, 1)`:                   nil,
	} {
		if reply, err := run(t, prelude+source, Budget{Meter: refusingMeter(64 << 20)}); !errors.Is(err, want) || strings.HasPrefix(reply, "-") {
			t.Errorf("%s: %.200q, %v; want %v", source, reply, err, want)
		}
	}
}

// Wherever the small stack of a quick run ends, the script must not see an ordinary error.
func TestStackOverflowIsAlwaysALimit(t *testing.T) {
	t.Parallel()
	for n := 480; n < 1030; n++ {
		const source = `local function g(a, b, c) local d, e, f = 1, 2, 3 return d end
			local function f(...) return g() + g(...) end return f(unpack({}, 1, ARGV[1])) + 0`
		if reply, err := run(t, source, Budget{Quick: true}, []byte(strconv.Itoa(n))); reply != ":2\r\n" && !errors.Is(err, ErrDepth) {
			t.Fatalf("%d values: %q, %v", n, reply, err)
		}
	}
}

func TestHostLearnsWhetherAReplyIsIgnored(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{
		"C": "true", "if ARGV then C end return 1": "true", "return C": "false", "local n = C": "false", "if C then end": "false",
		"tostring(C)": "false", "local t = {C}": "false", "local function f() return C end local n = f()": "false",
		"return pcall(redis.call, 'ignored?', ARGV[1])": "false", "coroutine.wrap(function() C end)()": "true",
	} {
		source = "local alias = redis.pcall " + strings.ReplaceAll(source, "C", "alias('ignored?', ARGV[1])")
		if reply, err := run(t, source, Budget{Quick: true}, []byte(want)); err != nil || reply[0] == '-' {
			t.Errorf("%s: %q, %v", source, reply, err)
		}
	}
}

func TestCompileErrors(t *testing.T) {
	t.Parallel()
	var constants strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&constants, "%d,", i)
	}
	for source, want := range map[string]string{
		"\nreturn (":                     "user_script:2: syntax error near '<eof>'",
		"break":                          "user_script:1: no loop to break",
		"goto x":                         "near 'x'",
		"::x::":                          "no goto",
		"local t = {} t goto":            "near 'goto'",
		"#!lua flags=x\n":                "Unexpected flag",
		strings.Repeat(" ", MaxSource+1): "size limit",
		"return " + strings.Repeat("not ", 100_000) + "1": "too many syntax levels",
		"return {" + constants.String() + "}":             "too complex",
	} {
		if _, err := Compile([]byte(source)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", source, err, want)
		}
	}
}

func TestRunsShareNothing(t *testing.T) {
	t.Parallel()
	m := newMachine(quickLimits)
	eval := func(source string) string {
		p, err := Compile([]byte(source))
		if err != nil {
			t.Fatal(err)
		}
		reply, err := m.execute(p, Input{}, &Budget{Deadline: time.Now().Add(time.Minute)})
		if err != nil {
			t.Fatal(err)
		}
		return string(reply)
	}
	const observe = `local out = {tostring({}), tostring(math.random()), cjson.encode(1/3), #KEYS, true}
		for _, t in ipairs{_G, string, redis, getmetatable(''), getmetatable(_G)} do for k in pairs(t) do out[#out + 1] = k end end return out`
	before := eval(observe)
	for _, source := range []string{
		`x = 1`, `function f() end`, `function string:f() end`, `rawset(_G, 'x', 1)`, `table.insert(redis, 1)`, `setmetatable(string, {})`,
		`getmetatable('').x = 1`, `getmetatable(_G).__index = nil`, `setmetatable({}, {__newindex = redis}).x = 1`, `loadstring('x = 1')()`,
	} {
		if reply := eval(source); !strings.Contains(reply, "readonly table") {
			t.Errorf("%s: %q", source, reply)
		}
	}
	for _, name := range strings.Fields("io require dofile loadfile package module debug print newproxy getfenv setfenv") {
		if reply := eval("return " + name); !strings.Contains(reply, "nonexistent global") {
			t.Errorf("%s: %q", name, reply)
		}
	}
	eval(`math.randomseed(7) cjson.encode_number_precision(2) redis.setresp(3) KEYS[1] = tostring({})`)
	if after := eval(observe); after != before || before[0] != '*' {
		t.Errorf("before: %q\nafter: %q", before, after)
	}
}

// fuzzScript checks that a script on two arbitrary arguments neither panics nor fails an assertion.
func fuzzScript(f *testing.F, source string, seeds ...[2]string) {
	for _, seed := range seeds {
		f.Add([]byte(seed[0]), []byte(seed[1]))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if reply, _ := run(t, source, Budget{Quick: true}, a, b); strings.HasPrefix(reply, "-") {
			t.Fatal(reply)
		}
	})
}

func FuzzJSON(f *testing.F) {
	fuzzScript(f, `assert(cjson.decode(cjson.encode(ARGV[2])) == ARGV[2])
		local ok, text = pcall(function() return cjson.encode(cjson.decode(ARGV[1])) end)
		if ok then assert(cjson.encode(cjson.decode(text)) == text) end`,
		[2]string{`{"a":[1,-2.5e3,null,true],"b":"\ud83d\ude00\n"}`, "\x00\xff\"/"}, [2]string{`["\u12`, ""})
}

func FuzzMessagePack(f *testing.F) {
	fuzzScript(f, `assert(cmsgpack.unpack(cmsgpack.pack(ARGV[2])) == ARGV[2])
		local ok, v = pcall(cmsgpack.unpack, ARGV[1])
		if ok and type(v) ~= 'table' and v == v then assert(cmsgpack.unpack(cmsgpack.pack(v)) == v) end
		if ok then cmsgpack.pack(v) end`,
		[2]string{"\x82\xa1a\x93\x01\xc0\xd1\xff\x00\x02\xca\x3f\xc0\x00\x00", "x"}, [2]string{"\xdd\xff\xff\xff\xff", ""}, [2]string{"\xd0\x80", ""})
}

func FuzzStruct(f *testing.F) {
	fuzzScript(f, `local values, fixed, size = {pcall(struct.unpack, ARGV[1], ARGV[2])}, pcall(struct.size, ARGV[1])
		if values[1] and fixed then assert(values[#values] == size + 1 and #struct.pack(ARGV[1], unpack(values, 2)) == size) end`,
		[2]string{">!4bi3xdc2", "0123456789abcdefghijklmnop"}, [2]string{"Bc0s", "\x02abc\x00"})
}

func FuzzPatternAndFormat(f *testing.F) {
	fuzzScript(f, `local ok, same = pcall(string.gsub, ARGV[2], ARGV[1], '%0') assert(not ok or same == ARGV[2])
		pcall(string.format, ARGV[1], 1.5, ARGV[2])`,
		[2]string{"(%a+)%b()[^%d-]-%f[x]()%1", "ab(c)yxab"}, [2]string{"%-5.2f%q", "\n"})
}

func FuzzSource(f *testing.F) {
	fuzzScript(f, `local fn, problem = loadstring(ARGV[1])
		if fn then pcall(fn, ARGV[2]) else assert(not problem:find('runtime error: ') or ARGV[1]:find('runtime error')) end`,
		[2]string{"local a, b = {..., x = 1}, 2 for k in pairs(a) do a[k], b = b .. k, #a % 2 end", "x"},
		[2]string{"local goto\f= {goto = 0x1p4, [[a]], '\\65\\n'} --[= x\n--[==[ y ]==] function goto:f(...) return arg.n, -.5e1 ^ 2 end return goto:f''", ""},
		[2]string{"local t, i = {}, 0 repeat local f = function() i = i + 1 end f() t[i] = nil until i > 3 or not next(t); " +
			"while i ~= 0 do if i <= 1 and t then break elseif (...) then i = i - 1 else return end end for j = 1, 2, 1 do t.x = j end", "x"})
}

// refusingMeter refuses a heap above a size.
type refusingMeter int

var errRefused = errors.New("refused")

func (limit refusingMeter) Use(_ work.Kind, bytes int) error {
	if bytes > int(limit) {
		return errRefused
	}
	return nil
}

func (refusingMeter) Yield() (time.Duration, error) { return 0, nil }

// expiredMeter stops a run with its error.
type expiredMeter struct{ err error }

func (expiredMeter) Use(work.Kind, int) error        { return nil }
func (m expiredMeter) Yield() (time.Duration, error) { return 0, m.err }

func TestWaitingForACPUIsNotTheScriptsFault(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]error{work.ErrDeadline: ErrTime, work.ErrNoCPU: work.ErrNoCPU} {
		budget := Budget{Meter: expiredMeter{cause}, Deadline: time.Now().Add(time.Hour)}
		if err := budget.Check(); !errors.Is(err, want) {
			t.Errorf("after %v: got %v, want %v", cause, err, want)
		}
	}
}

func TestMeterLearnsOfLiveMemoryButNotOfAllGarbage(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		source string
		limit  refusingMeter
		quick  bool
		want   error
	}{
		{"return 1", 1 << 20, false, errRefused}, // its stack
		{"return #string.rep('x', 2e6)", 1 << 20, true, errRefused},
		{"local t = {} for i = 1, 2000 do t[i] = string.rep('x', 1e4) end", 8 << 20, false, errRefused},
		{"for i = 1, 2000 do local s = string.rep('x', 1e4) end", 8 << 20, false, nil},
	} {
		program, err := Compile([]byte(test.source))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := program.Run(Input{}, &Budget{Deadline: time.Now().Add(time.Minute), Quick: test.quick, Meter: test.limit}); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v", test.source, err)
		}
	}
}
