package script

import (
	"iter"

	lua "github.com/yuin/gopher-lua"
)

// coroutineBytes is charged for the Go stack of a coroutine that has started and not finished.
const coroutineBytes = 128 << 10

// coroutine is built on iter.Pull, because gopher-lua's coroutines bypass the meter.
type coroutine struct {
	body     lua.LValue
	status   string
	transfer []lua.LValue // passed by resume, yield or return
	failed   *failure
	nesting  int // of the machine when it was resumed
	next     func() (struct{}, bool)
	yield    func(struct{}) bool
	stop     func()
}

func (*coroutine) String() string       { return "thread" }
func (*coroutine) Type() lua.LValueType { return lua.LTThread }

// unwind is the panic that ends a suspended coroutine after its run.
type unwind struct{}

func coroutineLibrary() library {
	return library{functions: functions{
		"resume": coroutineResume, "wrap": coroutineWrap, "running": coroutineRunning,

		"create": func(c call) int { return c.result(c.newCoroutine()) },
		"status": func(c call) int { return c.result(lua.LString(c.coroutine().status)) },
	}, values: map[string]lua.LValue{"yield": &lua.LFunction{IsG: true, GFunction: coroutineYield}}}
}

func (c call) newCoroutine() *coroutine {
	fn, ok := c.Get(1).(*lua.LFunction)
	c.require(ok && !fn.IsG, 1, "Lua function expected")
	c.m.alloc(4 * objectBytes)
	return &coroutine{body: fn, status: "suspended"}
}

func (c call) coroutine() *coroutine {
	co, ok := c.Get(1).(*coroutine)
	c.require(ok, 1, "coroutine expected")
	return co
}

func (m *machine) start(co *coroutine) {
	m.alloc(coroutineBytes)
	if m.coroutines == nil {
		m.coroutines = map[*coroutine]bool{}
	}
	m.coroutines[co] = true
	co.next, co.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if cause := recover(); cause != nil && cause != (unwind{}) {
				panic(cause)
			}
		}()
		co.yield = yield
		co.transfer, co.failed = m.protect(m.limits.coroutine, co.body, co.transfer)
	})
}

func (m *machine) resume(co *coroutine, args []lua.LValue) ([]lua.LValue, *failure) {
	if co.status != "suspended" {
		return nil, &failure{LValue: lua.LString("cannot resume " + co.status + " coroutine")}
	}
	if co.next == nil {
		m.start(co)
	}
	outer := m.running
	if outer != nil {
		outer.status = "normal"
	}
	m.running = co
	co.status = "running"
	co.transfer = args
	co.nesting = m.nesting
	if _, alive := co.next(); !alive {
		co.status = "dead"
		delete(m.coroutines, co)
	}
	m.running = outer
	if outer != nil {
		outer.status = "running"
	}
	results := co.transfer
	co.transfer = nil
	return results, co.failed
}

func coroutineResume(c call) int {
	results, failed := c.m.resume(c.coroutine(), c.from(2))
	if failed != nil {
		return c.results(lua.LFalse, failed.LValue)
	}
	return c.result(lua.LTrue) + c.results(results...)
}

func coroutineWrap(c call) int {
	co := c.newCoroutine()
	return c.result(retaining(native("wrap", func(c call) int {
		results, failed := c.m.resume(co, c.from(1))
		if failed == nil {
			return c.results(results...)
		}
		if message, ok := toString(failed.LValue); ok {
			c.raiseAt(1, message)
		}
		return c.raise(failed.LValue)
	}), co))
}

// coroutineYield is not wrapped by native, which would restore the meter of an earlier resume.
func coroutineYield(state *lua.LState) int {
	c := call{LState: state, m: state.Context().(*machine)}
	co := c.m.running
	if co == nil || co.nesting != c.m.nesting {
		return c.raise(lua.LString("attempt to yield across metamethod/C-call boundary"))
	}
	co.transfer = c.from(1)
	co.status = "suspended"
	if !co.yield(struct{}{}) {
		panic(unwind{})
	}
	return c.results(co.transfer...)
}

func coroutineRunning(c call) int {
	if c.m.running == nil {
		return c.result(lua.LNil)
	}
	return c.result(c.m.running)
}
