package script

import (
	"math"
	"runtime"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// Estimated sizes in bytes.
const (
	slotBytes   = 32 // an array item
	objectBytes = 64 // a function or upvalue
	tableBytes  = 192
	fieldBytes  = 256
	frameBytes  = 80

	bytesPerStep = 64 // allocating this much counts as one instruction
)

// MaxMemory is the memory limit of a run in bytes.
const MaxMemory = 64 << 20

// maxNesting limits recursion through Go, as in pcall, coroutines and callbacks.
const maxNesting = 190

type limits struct {
	steps, memory              int
	main, protected, coroutine stackSize
}

type stackSize struct{ frames, values int }

var (
	quickStack  = stackSize{48, 1 << 10}
	quickLimits = limits{50_000, math.MaxInt, quickStack, quickStack, quickStack} // steps limit the memory
	fullLimits  = limits{math.MaxInt, MaxMemory, stackSize{16_000, 1 << 18}, stackSize{1000, 1 << 15}, stackSize{200, 1 << 13}}
)

// abort is the panic that ends a run. Scripts cannot catch it.
type abort struct{ err error }

// meter is the resource use of a run.
type meter struct {
	budget     *Budget
	nextCheck  int // the step at which to look at the clock
	nextYield  int // the step at which to let other goroutines run
	allocated  int // bytes found by the last census, plus those allocated since
	nextCensus int
	pending    int // bytes allocated by the running Go functions, which a census may not see
	nesting    int
}

// Done counts an instruction. The virtual machine has no hook, but polls its context before each.
func (m *machine) Done() <-chan struct{} {
	m.step(1)
	return nil
}

func (m *machine) step(n int) {
	if m.budget.steps += n; m.budget.steps >= m.nextCheck {
		m.check()
	}
}

func (m *machine) check() {
	b := m.budget
	if b.steps > m.limits.steps || time.Until(b.Deadline) < 0 {
		panic(abort{ErrTime})
	}
	// One instruction may compare or hash all of the memory, so more memory means more checks.
	m.nextCheck = b.steps + max(8, 256>>(m.allocated>>16))
	if b.Quick || b.steps < m.nextYield {
		return
	}
	m.nextYield = b.steps + 4096
	select {
	case <-b.Cancel:
		panic(abort{ErrKilled})
	default:
		runtime.Gosched()
	}
}

// alloc accounts for memory that is about to be allocated. Garbage does not count against the limit:
// when the total passes it, a census measures what is still reachable.
func (m *machine) alloc(size int) {
	m.allocated += size
	m.pending += size
	m.step(1 + size/bytesPerStep)
	if m.allocated <= m.nextCensus {
		return
	}
	live := m.liveBytes()
	if m.allocated = live + m.pending; max(live+size, m.pending) > m.limits.memory {
		panic(abort{ErrMemory})
	}
	m.nextCensus = max(m.limits.memory, m.allocated+m.limits.memory/2)
}

// checkFits aborts the run if size bytes alone would exceed its limits. It charges nothing.
func (m *machine) checkFits(size int) {
	switch {
	case size > m.limits.memory:
		panic(abort{ErrMemory})
	case size/bytesPerStep > m.limits.steps:
		panic(abort{ErrTime})
	}
}

// copyOf returns a Lua string that does not keep a larger one alive.
func (m *machine) copyOf(s string) lua.LValue {
	m.alloc(len(s))
	return lua.LString(strings.Clone(s))
}

// buffer builds a string under the meter.
type buffer struct {
	m    *machine
	data []byte
}

func (b *buffer) add(s string) {
	b.m.alloc(len(s))
	b.data = append(b.data, s...)
}

func (b *buffer) addBytes(s ...byte) {
	b.m.alloc(len(s))
	b.data = append(b.data, s...)
}

func (b *buffer) value() lua.LValue { return lua.LString(b.data) }
