package journal

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file estimates how much more an executor may add to the stores.
//
// A full store still accepts the entries of transactions, from a small reserve, so that queues can be drained and
// collections deleted. So the executor must refuse growth itself, before it commits. It assumes that each byte
// goes to every member.
//
// Executors learn of each other's growth only from measurements. So those of journals other than 0 share what is
// free above a margin, and move any further growth to journal 0.

const (
	maxLogBytes = 32 << 20
	maxMargin   = 256 << 20
	// unlimited is the size of a store that no longer has a limit.
	unlimited = math.MaxInt / 2
	// smallGrowth is what a request that also removes something may add to a full store, as LMOVE does.
	smallGrowth = 1 << 10
	// cacheShare divides a cache's size to give the part that is left for plain keys, and that one eviction frees.
	cacheShare = 16
	// SpaceExhaustedFor is how long requests are not kept waiting after eviction has found nothing.
	SpaceExhaustedFor = 500 * time.Millisecond
)

// SpaceNode knows its own store.
type SpaceNode interface {
	Room() (free, total int64)
	Replicas(key []byte) []string
	// Evicting returns the store, or nil unless that may evict at the moment.
	Evicting() evict.Cache
}

// SpaceConfig describes a SpaceEstimate.
type SpaceConfig struct {
	Journal claim.Journal
	Node    SpaceNode
	Members *storage.Sender
	Homes   *storage.Homes
	// MaxInline is the size of the largest collection that is not in pages.
	MaxInline int
}

// SpaceEstimate is one executor's estimate of the free space. Only the executor's goroutine may use it, unless a
// method says otherwise.
type SpaceEstimate struct {
	// Grown counts the net bytes that were committed, and Settled how many of them are written back.
	Grown, Settled int

	cfg       SpaceConfig
	measuring atomic.Bool
	// last is nil until a store has reported a limit.
	last atomic.Pointer[measurement]
	// short holds the bytes that a refused request needs.
	short chan int
	// exhausted is when eviction last found nothing, or nil.
	exhausted atomic.Pointer[time.Time]
}

type measurement struct {
	free, total int
	// settled is SpaceEstimate.Settled at the start of the measurement.
	settled int
}

// NewSpaceEstimate returns an estimate without a measurement.
func NewSpaceEstimate(cfg SpaceConfig) *SpaceEstimate {
	return &SpaceEstimate{cfg: cfg, short: make(chan int, 1)}
}

// Measure asks the members, given the present Settled. As with plain writes, a full minority of a key's replicas
// does not count. Any goroutine may call it.
func (e *SpaceEstimate) Measure(ctx context.Context, settled int) {
	var free []int
	answered := false
	m := &measurement{total: math.MaxInt, settled: settled}
	for _, answer := range e.cfg.Members.AskAll(ctx, []byte{format.RoomMessage}) {
		answered = answered || answer.More()
		itsFree := answer.Int()
		if total := answer.Int(); total > 0 {
			free = append(free, itsFree)
			m.total = min(m.total, total)
		}
	}
	if len(free) == 0 {
		if answered && e.last.Load() != nil { // The limits have been lifted.
			e.last.Store(&measurement{free: unlimited, total: unlimited, settled: settled})
		}
		return
	}
	slices.Sort(free)
	replicas := len(e.cfg.Node.Replicas(format.HeadKey(0)))
	spare := min(replicas, len(free)) - (replicas/2 + 1)
	m.free = free[max(0, spare)]
	e.last.Store(m)
}

// Refresh starts a measurement with spawn, if one is due in the period of maintenance with the given number.
func (e *SpaceEstimate) Refresh(ctx context.Context, period int, spawn func(func())) {
	const idleEvery = 10
	m := e.last.Load()
	ampleAndIdle := m == nil || (m.free > m.total/2 && m.settled == e.Grown)
	if ampleAndIdle && period%idleEvery != 0 {
		return
	}
	if !e.measuring.CompareAndSwap(false, true) {
		return
	}
	settled := e.Settled
	spawn(func() {
		defer e.measuring.Store(false)
		e.Measure(ctx, settled)
	})
}

// MaxLog returns how many bytes of records call for a checkpoint.
func (e *SpaceEstimate) MaxLog() int {
	m := e.last.Load()
	if m == nil {
		return maxLogBytes
	}
	share := m.total / 64
	if e.cfg.Journal != 0 {
		share = m.total / 256
	}
	return max(tailBytes, min(maxLogBytes, share))
}

// Pressure returns how much growth is waiting for a checkpoint, where 1 calls for one. Growth takes space twice
// between its write-back and a checkpoint.
func (e *SpaceEstimate) Pressure() float64 {
	m := e.last.Load()
	if m == nil {
		return 0
	}
	return max(0, float64(e.Grown-e.Settled)/float64(max(m.free/4, m.total/64, 1)))
}

// Scarce reports whether the stores are nearly full.
func (e *SpaceEstimate) Scarce() bool {
	m := e.last.Load()
	return m != nil && m.free < min(m.total/4, maxMargin)
}

// Margin returns the free bytes below which a store of some size is too full for estimates.
func Margin(total int) int { return min(total/8, maxMargin) }

// Admit returns an error if a request may not grow the stores by some bytes. pending is the growth of its batch so
// far, and shrinks says that the request also removes something.
func (e *SpaceEstimate) Admit(growth, pending int, shrinks bool) error {
	m := e.last.Load()
	negligible := growth <= 0 || (shrinks && growth <= smallGrowth)
	if m == nil || negligible {
		return nil
	}
	need := 2 * (growth + pending) // the journal holds a second copy until the write-back
	free := m.free - max(0, e.Grown-m.settled)
	margin := Margin(m.total)
	evicts := e.cfg.Node.Evicting() != nil
	if evicts {
		// Plain writes may have taken space since the measurement. The members of a cache fill up alike.
		own, _ := e.cfg.Node.Room()
		free = min(free, int(own)-max(0, e.Grown-e.Settled))
		margin = e.cacheMargin(m.total)
	}
	if e.cfg.Journal != 0 && need > (free-margin)/len(e.cfg.Homes.Placement().Homes) {
		return format.ErrSpans
	}
	if evicts && need > free-margin && e.askEviction(2*growth, m.total-margin) {
		return format.ErrEvicting
	}
	if need > free {
		return kv.ErrFull
	}
	return nil
}

// cacheMargin returns how many bytes of a cache must stay free or evictable. A collection that moves into
// pages hardly grows, but the store briefly holds it three times, and would evict its hottest keys for that.
func (e *SpaceEstimate) cacheMargin(total int) int {
	return min(total/cacheShare+2*e.cfg.MaxInline, total/4)
}

// askEviction reports whether eviction may free some bytes, and starts it if so.
func (e *SpaceEstimate) askEviction(need, capacity int) bool {
	if need > capacity {
		return false
	}
	if at := e.exhausted.Load(); at != nil && time.Since(*at) < SpaceExhaustedFor {
		return false
	}
	select {
	case e.short <- need:
	default:
	}
	return true
}

// The remaining methods are for the goroutine that evicts.

// Short returns the channel that has the bytes which a refused request needs. A measurement exists once it has any.
func (e *SpaceEstimate) Short() <-chan int { return e.short }

// MeasuredAt returns what Settled was at the last measurement.
func (e *SpaceEstimate) MeasuredAt() int { return e.last.Load().settled }

// ToEvict returns how many bytes to evict so that the members have space for need and the margin, or 0.
func (e *SpaceEstimate) ToEvict(need int) int {
	m := e.last.Load()
	own, _ := e.cfg.Node.Room()
	lacking := need + e.cacheMargin(m.total) - min(m.free, int(own))
	if lacking <= 0 {
		return 0
	}
	return lacking + m.total/cacheShare
}

// Exhausted records that there is nothing to evict.
func (e *SpaceEstimate) Exhausted() { e.exhausted.Store(new(time.Now())) }
