package script

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// machine is an interpreter. Everything in it that outlives a run is read-only for scripts.
type machine struct {
	context.Context // with Done replaced; see meter.go
	limits          limits
	shared          *lua.Global
	globals         *lua.LTable
	stringMeta      *lua.LTable // what getmetatable shows for strings
	frozen          map[*lua.LTable]bool
	active, idle    []*lua.LState
	runState
}

// runState is reset for each run.
type runState struct {
	meter
	host       Host
	resp3      bool
	random     rand48
	json       jsonSettings
	identities map[lua.LValue]int  // what tostring shows in place of addresses
	coroutines map[*coroutine]bool // started and not finished
	running    *coroutine
	clockStart time.Time
	scratch    []byte
}

func newMachine(l limits) *machine {
	root := lua.NewState(lua.Options{SkipOpenLibs: true, CallStackSize: 1, RegistrySize: 128})
	root.G.MainThread = root
	m := &machine{Context: context.Background(), limits: l, shared: root.G, frozen: map[*lua.LTable]bool{}}
	text := m.freeze(stringLibrary())
	api := m.freeze(redisLibrary())
	globals := baseLibrary()
	globals.values = map[string]lua.LValue{
		"_VERSION": lua.LString("Lua 5.1"), "string": text, "redis": api, "server": api,
		"table": m.freeze(tableLibrary()), "math": m.freeze(mathLibrary()), "coroutine": m.freeze(coroutineLibrary()),
		"bit": m.freeze(bitLibrary()), "struct": m.freeze(structLibrary()),
		"cjson": m.freeze(jsonLibrary()), "cmsgpack": m.freeze(msgpackLibrary()),
		"os": m.freeze(library{functions: functions{"clock": osClock}}),
	}
	m.globals = m.freeze(globals)
	m.globals.RawSetString("_G", m.globals)
	m.globals.Metatable = m.freeze(library{functions: functions{"__index": func(c call) int {
		return c.fail("Script attempted to access nonexistent global variable '%s'", c.text(2))
	}}})
	m.stringMeta = m.freeze(library{values: map[string]lua.LValue{"__index": text}})
	root.SetMetatable(lua.LString(""), scalarMetatable(text))
	others := scalarMetatable(operators["get"])
	for _, sample := range []lua.LValue{lua.LNil, lua.LTrue, lua.LNumber(0), &lua.LFunction{}, root, jsonNull{}} {
		root.SetMetatable(sample, others)
	}
	return m
}

type functions map[string]func(call) int

type library struct {
	functions functions
	values    map[string]lua.LValue
}

// freeze returns a library as a read-only table. It is sorted, so that pairs is deterministic.
func (m *machine) freeze(l library) *lua.LTable {
	t := emptyTable(0, len(l.functions)+len(l.values))
	for _, name := range slices.Sorted(maps.Keys(l.functions)) {
		t.RawSetString(name, native(name, l.functions[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(l.values)) {
		t.RawSetString(name, l.values[name])
	}
	m.frozen[t] = true
	return t
}

func (m *machine) execute(p *Program, in Input, budget *Budget) (reply []byte, err error) {
	m.runState = runState{
		meter: meter{budget: budget, nextCensus: 2 * censusBytes, allocated: len(p.Source)},
		host:  in.Host, random: seed48(in.Seed), json: defaultJSONSettings,
	}
	defer func() {
		cause := recover()
		m.reset()
		if a, ok := cause.(abort); ok {
			err = a.err
		} else if cause != nil {
			panic(cause)
		}
	}()
	m.globals.RawSetString("KEYS", m.stringList(in.Keys))
	m.globals.RawSetString("ARGV", m.stringList(in.Args))
	m.pending = 0
	results, failed := m.protect(m.limits.main, &lua.LFunction{Proto: p.proto, Env: m.globals}, nil)
	out := replyWriter{m: m}
	switch {
	case failed != nil:
		out.failure(failed, p.SHA)
	case len(results) == 0:
		out.value(lua.LNil, 0)
	default:
		out.value(results[0], 0)
	}
	return out.data, nil
}

func (m *machine) reset() {
	for co := range m.coroutines {
		co.stop()
	}
	m.globals.RawSetString("KEYS", lua.LFalse)
	m.globals.RawSetString("ARGV", lua.LFalse)
	m.runState = runState{}
}

func (m *machine) stringList(items [][]byte) *lua.LTable {
	t := m.newTable(len(items))
	for i, s := range items {
		m.alloc(len(s))
		t.RawSetInt(i+1, lua.LString(s))
	}
	return t
}

// failure is a Lua error, and the panic that carries it.
type failure struct {
	lua.LValue
	where string // such as "user_script:3:"
}

// protect calls fn on a stack of its own and catches Lua errors. gopher-lua's PCall is unusable,
// because an error detaches the upvalues of all functions on the stack, even those that continue.
func (m *machine) protect(size stackSize, fn lua.LValue, args []lua.LValue) (results []lua.LValue, failed *failure) {
	state := m.takeState(size)
	m.active = append(m.active, state)
	defer func() {
		m.active = slices.DeleteFunc(m.active, func(s *lua.LState) bool { return s == state })
		cause := recover()
		failed, _ = cause.(*failure)
		if failed == nil && cause != nil {
			panic(cause)
		}
	}()
	c := call{LState: state, m: m}
	c.Push(fn)
	c.Call(c.results(args...), lua.MultRet)
	results = c.from(1)
	c.SetTop(0)
	m.idle = append(m.idle, state)
	return results, nil
}

func (m *machine) takeState(size stackSize) *lua.LState {
	if i := slices.IndexFunc(m.idle, func(s *lua.LState) bool { return s.Options.CallStackSize == size.frames }); i >= 0 {
		state := m.idle[i]
		m.idle = slices.Delete(m.idle, i, i+1)
		return state
	}
	m.allocated += size.frames * frameBytes // not as steps, which must not depend on earlier runs
	m.chargeHeap()
	state := lua.NewState(lua.Options{
		SkipOpenLibs: true, CallStackSize: size.frames,
		RegistrySize: 128, RegistryMaxSize: size.values, RegistryGrowStep: size.values / 16,
	})
	state.G = m.shared
	state.Env = m.globals
	state.Panic = throw
	state.SetContext(m)
	return state
}

// throw is called by the virtual machine with an error on the stack. Its own errors are strings.
func throw(state *lua.LState) {
	if f, ok := state.Get(-1).(*failure); ok {
		panic(f)
	}
	text := state.Get(-1).String()
	if text == "nil" || strings.HasSuffix(text, " overflow") { // nil: the new frame lies beyond the stack
		panic(abort{ErrDepth})
	}
	panic(&failure{lua.LString(text), position(state)})
}

// position returns the place of the innermost Lua function.
func position(state *lua.LState) string {
	for level := 0; ; level++ {
		if where := state.Where(level); where != nativePosition {
			return where
		}
	}
}

// nativePosition is what LState.Where returns for a Go function.
const nativePosition = "[G]:"
