package work

import (
	"context"
	"errors"
	"time"
)

// Kind is a use of memory. A run needs the sum of the peaks of all kinds.
type Kind uint8

// The kinds.
const (
	Data    Kind = iota // values read and written
	Scratch             // temporary memory of one command
	Heap                // of a script
	Reply
	Listings // that a script has fetched
	kinds
)

// Meter limits a run. After an error the run must stop, and its effects must be discarded.
type Meter interface {
	// Use is called before a run holds that many bytes of a kind.
	Use(k Kind, bytes int) error
	// Yield lets other work proceed, and is called about once a millisecond or more often. It returns
	// how long the run has waited since the last call, which does not count against its time limit.
	Yield() (waited time.Duration, err error)
}

// Usage is the peak memory of a run.
type Usage struct {
	peaks [kinds]int
	total int
}

// Raise records a use, and returns the sum of the peaks.
func (u *Usage) Raise(k Kind, bytes int) int {
	if bytes > u.peaks[k] {
		u.total += bytes - u.peaks[k]
		u.peaks[k] = bytes
	}
	return u.total
}

var (
	// ErrDeadline stops a task whose context has ended.
	ErrDeadline = errors.New("it exceeded the time limit")
	// ErrNoCPU is the ErrDeadline of a task that has spent most of its time waiting for a CPU.
	ErrNoCPU error = noCPUError{}

	errShort = errors.New("the task must wait for memory")
)

// noCPUError matches ErrDeadline, but its text does not blame the task.
type noCPUError struct{}

// NoCPUText is the text of ErrNoCPU.
const NoCPUText = "the node is overloaded, and the request has waited for other long scripts and transactions, or for a CPU, until its deadline"

func (noCPUError) Error() string { return NoCPUText }

func (noCPUError) Unwrap() error { return ErrDeadline }

// Task is one attempt of a long run, and its [Meter]. It is not safe for concurrent use.
type Task struct {
	// Kept is for the task's function. It is dropped when that returns, because its memory may then be released.
	Kept any

	ctx       context.Context
	pool      *Pool
	lease     *Lease
	held      int // by the caller
	granted   int
	usage     Usage
	headroom  int // see SetHeadroom
	short     int // the size that it could not get
	turn      *turn
	preempted bool
	waited    time.Duration
	stalls    stallMeter
}

// Run calls f when a CPU is free. If f runs short of memory, Run waits for more and calls it again, so f
// must have no effect unless it succeeds. Run returns f's error, or the task's lease for the caller to
// release. held is what the caller has leased meanwhile, which lowers the task's limit.
func (p *Pool) Run(ctx context.Context, held int, f func(*Task) error) (*Lease, error) {
	turn := &turn{began: time.Now()}
	defer p.cpu.forget(turn)
	for lease := p.Empty(Small); ; {
		t := &Task{ctx: ctx, pool: p, lease: lease, held: held, granted: max(lease.Bytes(), Free), turn: turn}
		waited := t.granted > Free
		err := t.run(f)
		if err == nil {
			return t.lease, nil
		}
		t.lease.Release()
		switch {
		case errors.Is(err, ErrDeadline) && waited:
			return nil, p.refuse(ErrBusy) // it has spent its time waiting
		case t.short == 0:
			return nil, err
		}
		size := max(t.short, min(2*t.short, p.unpinned()/16*15)) // the capacity may shrink meanwhile
		if lease, err = p.Wait(ctx, Large, size); err != nil {
			return nil, err
		}
	}
}

func (t *Task) run(f func(*Task) error) error {
	defer t.pool.cpu.leave(t.turn)
	defer func() { t.Kept = nil }()
	if err := t.pool.cpu.enter(t.ctx, t.turn); err != nil {
		return err
	}
	return f(t)
}

// Use implements [Meter].
func (t *Task) Use(k Kind, bytes int) error {
	need := t.usage.Raise(k, bytes)
	if t.headroom > 0 {
		need = max(need, min(need+t.headroom, (t.pool.Capacity()-t.held)/2))
	}
	if need <= t.granted {
		return nil
	}
	capacity := t.pool.Capacity() - t.held
	if need > capacity {
		return t.pool.refuse(Exceeds(need+t.held, capacity+t.held))
	}
	if t.lease.class == Small && need <= t.pool.SmallBytes() && !t.preempted && t.lease.TryGrow(need) {
		t.granted = need
		return nil
	}
	return t.growLarge(min(need+need/8, capacity), need)
}

// SetHeadroom makes later calls of Use take that many bytes more, for copies that others make on the task's
// behalf. It stops at half of the capacity, so it limits how many tasks run at once but not the size of one.
func (t *Task) SetHeadroom(bytes int) { t.headroom = bytes }

// growLarge gives the task a large lease of the first size that is available. A task counts as small only
// until it is first preempted, because it may then hold its memory for long.
func (t *Task) growLarge(sizes ...int) error {
	large := t.lease
	if large.class == Small {
		large = t.pool.Empty(Large)
	}
	for _, size := range sizes {
		t.short = size
		if large.TryGrow(size) {
			if large != t.lease {
				t.lease.Release()
			}
			t.lease = large
			t.granted = size
			t.short = 0
			return nil
		}
	}
	return errShort
}

// Lease returns the task's lease, for a caller that shares it.
func (t *Task) Lease() *Lease { return t.lease }

// Yield implements [Meter].
func (t *Task) Yield() (waited time.Duration, err error) {
	if stalled := t.stalls.giveWay(t.pool.cpuUsed); stalled > 0 {
		t.waited += stalled
		t.pool.cpu.stall(t.turn, stalled)
	}
	if t.ctx.Err() != nil {
		return 0, t.turn.expired()
	}
	if t.pool.cpu.outranked(t.turn) {
		t.preempted = true
		if t.lease.class == Small && t.granted > Free {
			err = t.growLarge(t.granted)
		}
		if err == nil {
			err = t.Idle(func() {})
		}
	}
	waited = t.waited
	t.waited = 0
	return waited, err
}

// Idle calls f without holding a CPU.
func (t *Task) Idle(f func()) error {
	defer t.Exclude(time.Now())
	t.pool.cpu.leave(t.turn)
	f()
	return t.pool.cpu.enter(t.ctx, t.turn)
}

// Exclude makes the time since a start count as waiting.
func (t *Task) Exclude(since time.Time) {
	waited := time.Since(since)
	t.waited += waited
	t.stalls.known += waited
}

// SetUrgent puts a task ahead of all others, while they may be waiting for it.
func (t *Task) SetUrgent(urgent bool) { t.pool.cpu.setUrgent(t.turn, urgent) }

// Interrupted returns a channel that [Pool.Interrupt] closes.
func (t *Task) Interrupted() <-chan struct{} { return t.pool.cpu.interruptible(t.turn) }
