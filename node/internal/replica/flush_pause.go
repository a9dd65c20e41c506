package replica

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// A write that reads its key before a flush must not get a version above the flush time, or an INCR
// would carry its counter across. So replicas pause such reads from when they report their clocks
// until they know the flush time. They also pause the reads that validate a transaction, which would
// otherwise find some of its keys flushed and others not. Plain reads and writes continue.

// maxPause limits how long reads stay paused, in case the flush's coordinator fails.
const maxPause = 2 * time.Second

type pause struct {
	highest highestTime // the time of the newest version stored or promised
	active  atomic.Bool // whether pending has any elements

	mu      sync.Mutex               // guards all below
	pending map[uint64]chan struct{} // by attempt ID; each channel is closed when its pause ends
	ended   uint64                   // ID of the last attempt to end, so that a delayed begin is ignored
}

func (p *pause) begin(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id == p.ended || p.pending[id] != nil {
		return
	}
	if p.pending == nil {
		p.pending = map[uint64]chan struct{}{}
	}
	p.pending[id] = make(chan struct{})
	p.active.Store(true)
	time.AfterFunc(timelimit.Of(maxPause), func() { p.end(id) })
}

// end finishes the pause of a flush attempt, and reports whether it was still active.
func (p *pause) end(id uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	done := p.pending[id]
	if done != nil {
		close(done)
		delete(p.pending, id)
	}
	p.ended = id
	p.active.Store(len(p.pending) > 0)
	return done != nil
}

// observe records the versions of ops, which can be ahead of every node's clock.
func (p *pause) observe(ops []kv.Op) {
	var newest uint64
	for i := range ops {
		newest = max(newest, ops[i].Version.Time)
	}
	p.highest.raise(newest)
}

// highestTime is the highest Version.Time that it was given. It is safe for concurrent use.
type highestTime struct{ atomic.Uint64 }

func (h *highestTime) raise(to uint64) {
	for old := h.Load(); old < to && !h.CompareAndSwap(old, to); {
		old = h.Load()
	}
}

// AwaitFlush waits for the flushes in progress. A write that depends on its key's value calls it
// after it has its timestamp, and before MaskFlushed.
func (r *Replica) AwaitFlush() {
	p := &r.flushes.pause
	if !p.active.Load() {
		return
	}
	p.mu.Lock()
	pending := slices.Collect(maps.Values(p.pending))
	p.mu.Unlock()
	for _, done := range pending {
		<-done
	}
}

// pausesReads reports whether reads must wait for a flush.
func (r *Replica) pausesReads(ops ...kv.Op) bool {
	return r.flushes.pause.active.Load() &&
		slices.ContainsFunc(ops, func(op kv.Op) bool { return opkind.Validates(&op) })
}

// PrepareFlush is the first phase of a flush. It pauses the reads that conditional writes and transactions depend
// on, and returns this replica's clock, from which the coordinator chooses the flush time.
func (r *Replica) PrepareFlush(ctx context.Context, req FlushRequest) (FlushAnswer, error) {
	if r.census == nil {
		return FlushAnswer{}, kv.ErrNoScan
	}
	inherited, err := r.futureValues(ctx, &req)
	if err != nil {
		return FlushAnswer{}, err
	}
	if err := r.AwaitRing(ctx, req.Ring, 0); err != nil {
		return FlushAnswer{}, err
	}
	if s := r.keeper.State(); s.RefusesWrite(req.Ring) {
		return FlushAnswer{}, Stale(r.name, s)
	}
	f := r.flushes
	f.pause.begin(req.ID)
	return FlushAnswer{Clock: max(f.hlc.Last(), f.pause.highest.Load(), inherited)}, nil
}
