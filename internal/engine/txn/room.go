package txn

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// A full store still accepts the entries of transactions, from a small reserve, so that queues can be
// drained and collections deleted. So the executor must refuse growth itself, before it commits. It
// assumes that each byte goes to every member.
//
// Executors learn of each other's growth only from measurements. So those of journals other than 0 share
// what is free above a margin, and move any further growth to journal 0.

const (
	maxLogBytes = 32 << 20
	maxMargin   = 256 << 20
	// smallGrowth is what a request that also removes something may add to a full store, as LMOVE does.
	smallGrowth = 1 << 10
)

// room is the executor's estimate of the free space.
type room struct {
	grown, settled int // net bytes committed, and how many of them are written back
	ticks          int
	measuring      atomic.Bool
	last           atomic.Pointer[measurement] // nil if the stores have no known limit

	// In a cache; see evict.go:
	short     chan int                  // capacity 1; the bytes that a refused request needs
	wanted    uint64                    // the commit that eviction wants checkpointed
	surveyed  time.Time                 // when the sweeper last loaded the trees of other journals
	exhausted atomic.Pointer[time.Time] // when there last was nothing to evict
}

type measurement struct {
	free, total int
	settled     int // when it started
}

// measure asks the members. As with plain writes, a full minority of a key's replicas does not count.
func (r *room) measure(ctx context.Context, l *Layer, settled int) {
	var free []int
	m := &measurement{total: math.MaxInt, settled: settled}
	for _, answer := range l.tellAll(ctx, []byte{roomMessage}) {
		if its, total := answer.Int(), answer.Int(); total > 0 {
			free, m.total = append(free, its), min(m.total, total)
		}
	}
	if len(free) == 0 {
		return
	}
	slices.Sort(free)
	replicas := len(l.node.Replicas(headKeys[0]))
	spare := min(replicas, len(free)) - (replicas/2 + 1)
	m.free = free[max(0, spare)]
	r.last.Store(m)
}

func (r *room) refresh(ctx context.Context, e *executor) {
	settled := r.settled
	const idleEvery = 10
	r.ticks++
	if m := r.last.Load(); (m == nil || m.free > m.total/2 && m.settled == r.grown) && r.ticks%idleEvery != 0 {
		return // idle, with ample space
	}
	if r.measuring.CompareAndSwap(false, true) {
		e.background.Go(func() {
			defer r.measuring.Store(false)
			r.measure(ctx, e.l, settled)
		})
	}
}

// maxLog returns how many bytes of records call for a checkpoint.
func (r *room) maxLog(j claim.Journal) int {
	if m := r.last.Load(); m != nil && j != 0 {
		return max(tailBytes, min(maxLogBytes, m.total/256))
	} else if m != nil {
		return max(tailBytes, min(maxLogBytes, m.total/64))
	}
	return maxLogBytes
}

// pressure is as in writer.pressure. Growth counts twice between its write-back and a checkpoint.
func (r *room) pressure(j *journal) (pressure float64) {
	if j.pagesThrough < r.wanted {
		pressure = 1.1
	}
	if m := r.last.Load(); m != nil {
		return max(pressure, float64(r.grown-r.settled)/float64(max(m.free/4, m.total/64, 1)))
	}
	return pressure
}

// admit returns an error if a request may not write. pending is the growth of its batch so far.
func (e *executor) admit(growth, pending int, shrinks bool) error {
	if e.paused {
		return errSpans
	}
	if w := &e.writer; w.err != nil && w.pressure(e) > 4 && growth >= 0 {
		return notApplied(w.err)
	}
	m := e.room.last.Load()
	if m == nil || growth <= 0 || shrinks && growth <= smallGrowth {
		return nil
	}
	// The journal holds a second copy until the write-back.
	need, free := 2*(growth+pending), m.free-max(0, e.room.grown-m.settled)
	evicts, margin := e.l.evicting() != nil, min(m.total/8, maxMargin)
	if evicts {
		// Plain writes may have taken space since the measurement. The members of a cache fill up alike.
		own, _ := e.l.node.Room()
		free, margin = min(free, int(own)-max(0, e.room.grown-e.room.settled)), e.l.cacheMargin(m.total)
	}
	if e.at.number != 0 && need > (free-margin)/len(e.l.placement().homes) {
		return errSpans
	}
	if evicts && need > free-margin && e.room.askEviction(2*growth, m.total-margin) {
		return errEvicting
	}
	if need > free {
		return kv.ErrFull
	}
	return nil
}
