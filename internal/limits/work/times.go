package work

import (
	"sync"
	"sync/atomic"
	"time"
)

// Times divides a request's duration.
type Times struct {
	Memory   time.Duration // waiting for memory
	Executor time.Duration // waiting for the executor
	Running  time.Duration
	Replicas time.Duration // waiting for replicas and their stores
}

// Add adds other to t.
func (t *Times) Add(other Times) {
	t.Memory += other.Memory
	t.Executor += other.Executor
	t.Running += other.Running
	t.Replicas += other.Replicas
}

// Total returns the sum of all parts.
func (t *Times) Total() time.Duration { return t.Memory + t.Executor + t.Running + t.Replicas }

// stopwatch is the part of a Holder that learns where its client's time went.
type stopwatch struct {
	used   atomic.Bool // so that most requests take no lock
	mu     sync.Mutex  // guards what follows
	times  Times
	remote time.Duration
}

// Spend records time that the holder's client has spent. h may be nil.
func (h *Holder) Spend(t Times) { h.spend(t, 0) }

// SpendAtExecutor is Spend for a transaction, whose running time is load on the executor.
func (h *Holder) SpendAtExecutor(t Times) { h.spend(t, t.Running) }

func (h *Holder) spend(t Times, remote time.Duration) {
	if h == nil {
		return
	}
	w := &h.stopwatch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.times.Add(t)
	w.remote += remote
	w.used.Store(true)
}

// Spent returns what was spent since the last TakeTimes. h may be nil.
func (h *Holder) Spent() Times {
	if h == nil || !h.stopwatch.used.Load() {
		return Times{}
	}
	h.stopwatch.mu.Lock()
	defer h.stopwatch.mu.Unlock()
	return h.stopwatch.times
}

// TakeTimes returns and resets what was spent, and how much of the running time was at the executor. h may be nil.
func (h *Holder) TakeTimes() (t Times, atExecutor time.Duration) {
	if h == nil || !h.stopwatch.used.Load() {
		return Times{}, 0
	}
	w := &h.stopwatch
	w.mu.Lock()
	defer w.mu.Unlock()
	t = w.times
	atExecutor = w.remote
	w.times = Times{}
	w.remote = 0
	w.used.Store(false)
	return t, atExecutor
}
