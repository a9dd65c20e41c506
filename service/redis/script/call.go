package script

import (
	"fmt"
	"math"

	lua "github.com/yuin/gopher-lua"
)

// call is a running Go function: its arguments, numbered from 1, and its results. Methods that take
// an argument's number raise a Lua error if it has the wrong type.
type call struct {
	*lua.LState
	m    *machine
	name string
}

// native makes f callable from Lua. f returns how many results it has pushed.
func native(name string, f func(call) int) *lua.LFunction {
	return &lua.LFunction{IsG: true, GFunction: func(state *lua.LState) int {
		m := state.Context().(*machine)
		nesting := m.nesting
		pending := m.pending
		m.nesting++
		if nesting > maxNesting {
			panic(abort{ErrDepth})
		}
		n := f(call{state, m, name})
		m.nesting = nesting
		m.pending = pending
		m.step(1 + n)
		return n
	}}
}

func (c call) result(v lua.LValue) int {
	c.Push(v)
	return 1
}

func (c call) results(values ...lua.LValue) int {
	for _, v := range values {
		c.Push(v)
	}
	return len(values)
}

// from returns the arguments from the given one on.
func (c call) from(first int) []lua.LValue {
	values := make([]lua.LValue, max(0, c.GetTop()-first+1))
	for i := range values {
		values[i] = c.Get(first + i)
	}
	return values
}

// invoke calls a function and returns its first result.
func (c call) invoke(fn lua.LValue, args ...lua.LValue) lua.LValue {
	c.Push(fn)
	c.Call(c.results(args...), 1)
	v := c.Get(-1)
	c.Pop(1)
	return v
}

// caller returns the calling function, or nil.
func (c call) caller() *lua.LFunction {
	frame, ok := c.GetStack(1)
	if !ok {
		return nil
	}
	v, _ := c.GetInfo("f", frame, nil)
	fn, _ := v.(*lua.LFunction)
	return fn
}

// raise raises a Lua error. Like the other methods that do, it never returns.
func (c call) raise(v lua.LValue) int {
	c.Error(&failure{v, position(c.LState)}, 0)
	return 0
}

// raiseAt raises a message, prefixed with the position of the function at a stack level.
func (c call) raiseAt(level int, message string) int {
	c.m.alloc(len(message))
	if where := c.Where(level); where != "" && where != nativePosition {
		message = where + " " + message
	}
	return c.raise(lua.LString(message))
}

func (c call) fail(format string, args ...any) int { return c.raiseAt(1, fmt.Sprintf(format, args...)) }

func (c call) require(ok bool, arg int, problem string) {
	if !ok {
		c.fail("bad argument #%d to '%s' (%s)", arg, c.name, problem)
	}
}

func (c call) requireType(ok bool, arg int, want string) {
	if ok {
		return
	}
	got := "no value"
	if arg <= c.GetTop() {
		got = c.Get(arg).Type().String()
	}
	c.require(false, arg, want+" expected, got "+got)
}

func (c call) value(arg int) lua.LValue {
	c.require(arg <= c.GetTop(), arg, "value expected")
	return c.Get(arg)
}

func (c call) firstTable() *lua.LTable {
	t, ok := c.Get(1).(*lua.LTable)
	c.requireType(ok, 1, "table")
	return t
}

func (c call) text(arg int) string {
	s, ok := toString(c.Get(arg))
	c.requireType(ok, arg, "string")
	return s
}

func (c call) number(arg int) float64 {
	n, ok := toNumber(c.Get(arg))
	c.requireType(ok, arg, "number")
	c.m.step(1)
	return n
}

// integer truncates a number and clamps it to 32 bits, so that sums and products cannot overflow.
func (c call) integer(arg int) int {
	return int(max(toInt64(min(c.number(arg), math.MaxInt32)), math.MinInt32))
}

func (c call) integerOr(arg, fallback int) int {
	if c.Get(arg) == lua.LNil {
		return fallback
	}
	return c.integer(arg)
}

func (c call) textOr(arg int, fallback string) string {
	if c.Get(arg) == lua.LNil {
		return fallback
	}
	return c.text(arg)
}
