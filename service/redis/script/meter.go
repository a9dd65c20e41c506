package script

import (
	"math"
	"runtime"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// Estimated sizes in bytes.
const (
	slotBytes   = 32 // an array item
	objectBytes = 64 // a function or upvalue
	tableBytes  = 192
	fieldBytes  = 256
	frameBytes  = 80

	censusBytes  = 2 << 20 // the least that is allocated between two censuses
	bytesPerStep = 64      // allocating this much counts as one instruction
)

// maxNesting limits recursion through Go, as in pcall, coroutines and callbacks.
const maxNesting = 190

type limits struct {
	steps                      int
	main, protected, coroutine stackSize
}

type stackSize struct{ frames, values int }

var (
	quickStack  = stackSize{48, 1 << 10}
	quickLimits = limits{50_000, quickStack, quickStack, quickStack}
	fullLimits  = limits{math.MaxInt, stackSize{16_000, 1 << 18}, stackSize{1000, 1 << 15}, stackSize{200, 1 << 13}}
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
	buffered   int // bytes of the longest reply to a command
	charged    int // bytes that the budget's meter knows of
	nesting    int
}

// Done counts an instruction. The virtual machine has no hook, but polls its context before each.
func (m *machine) Done() <-chan struct{} {
	m.step(1)
	return nil
}

func (m *machine) step(n int) {
	m.budget.steps += n
	if m.budget.steps >= m.nextCheck {
		m.check()
	}
}

func (m *machine) check() {
	b := m.budget
	if b.steps > m.limits.steps {
		panic(abort{ErrTime})
	}
	if err := b.Check(); err != nil {
		panic(abort{err})
	}
	// One instruction may compare or hash all of the memory, so more memory means more checks.
	m.nextCheck = b.steps + max(8, 256>>(m.allocated>>16))
	if b.Quick || b.steps < m.nextYield {
		return
	}
	m.nextYield = b.steps + 4096
	if b.Cancel == nil { // otherwise the meter is a work.Task, which does this and counts it as a wait
		runtime.Gosched()
	}
	select {
	case <-b.Cancel:
		panic(abort{ErrKilled})
	default:
	}
}

// alloc accounts for memory that is about to be allocated. Garbage does not count against the limit:
// whenever the total has grown by half, a census measures what is still reachable.
func (m *machine) alloc(size int) {
	m.allocated += size
	m.pending += size
	m.step(1 + size/bytesPerStep)
	if m.allocated > m.nextCensus {
		m.allocated = m.liveBytes() + m.pending
		m.nextCensus = m.allocated + max(censusBytes, m.allocated/2)
	}
	m.chargeHeap()
}

// chargeHeap tells the budget's meter about the run's memory, unless that is negligible.
func (m *machine) chargeHeap() {
	const unit = 16 << 10
	if size := m.allocated + m.buffered; size > max(m.charged, 2*unit) {
		m.charged = size + max(unit, size/64)
		m.charge(work.Heap, m.charged)
	}
}

func (m *machine) charge(k work.Kind, bytes int) {
	if m.budget.Meter != nil {
		if err := m.budget.Meter.Use(k, bytes); err != nil {
			panic(abort{err})
		}
	}
}

// checkFits aborts the run if allocating size bytes would alone exceed its steps. It charges nothing.
func (m *machine) checkFits(size int) {
	if size/bytesPerStep > m.limits.steps {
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
