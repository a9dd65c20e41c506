package maintenance

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/activity"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Rebalancing yields to clients. While either end of a transfer is busy, each page is followed by
// a pause proportional to the time it took, so a loaded node slows the transfer down further. The
// pause is capped by the size of the page, which guarantees progress and keeps network latency
// from being multiplied.
const (
	pauseFactor   = 9
	pausePerEntry = 10 * time.Microsecond
	pausePerByte  = 10 * time.Nanosecond
)

var busyNode = activity.Threshold{Rate: 100, Hold: time.Second}

// Requests returns how many requests the node has served, including those as a replica.
func (m *Maintenance) Requests() int64 {
	if m.Activity == nil {
		return 0
	}
	return m.Activity.Load() + m.Replica.Served.Load()
}

// copyPaced copies partitions between this node and another member, yielding to clients.
func (m *Maintenance) copyPaced(ctx context.Context, to *target, from antientropy.Replica, with *source, opts antientropy.Options) (antientropy.Moved, error) {
	s := m.Ring.State()
	if urgent(s) {
		return antientropy.Pull(ctx, to, from, with.partitions, opts)
	}
	p := &m.transfer.pacer
	start := p.startOf(phase{s.Version(), s.Settled()}, kv.Reading(m.Clock.Now()))
	yield := func(began time.Time, page []kv.Entry) {
		took := time.Since(began)
		// Entries written during this phase cause no pause, or a bulk load could outrun it.
		page = slices.DeleteFunc(slices.Clone(page), func(e kv.Entry) bool { return e.Version.Time > start })
		if len(page) == 0 {
			return
		}
		const thisNode = ""
		p.nodes.Sample(thisNode, busyNode, func() (int64, error) { return m.Requests(), nil })
		p.nodes.Sample(with.member.Name, busyNode, func() (int64, error) { return activity.Query{}.Ask(ctx, m.Peers, with.member.Name) })
		p.pause(ctx, took, page)
	}
	to.Replica = paced{to.Replica, yield}
	to.yield = yield
	return antientropy.Pull(ctx, to, paced{from, yield}, with.partitions, opts)
}

// urgent reports whether a rebalance removes a member. It then runs at full speed: either replicas
// are missing, or a node may be draining against a shutdown deadline.
func urgent(s *topology.State) bool {
	return slices.ContainsFunc(s.Live[0].Members(), func(m ring.Member) bool { return s.Ring.IndexOf(m.Storage) < 0 })
}

// pacer schedules the pauses of all transfers of a node. The zero value is ready for concurrent use.
type pacer struct {
	nodes activity.Detector

	mu     sync.Mutex // guards what follows
	resume time.Time  // the end of the last pause
	phase  phase
	start  uint64 // the clock's reading at the first copy of phase
}

// phase is the sync or the cleanup for a ring version. Each consists of many copies.
type phase struct {
	version uint64
	cleanup bool
}

// startOf returns the clock's reading at the first copy of a phase. Only older entries cause pauses,
// so their total is bounded by the data that existed then, however much clients add.
func (p *pacer) startOf(current phase, now uint64) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.phase != current {
		p.phase = current
		p.start = now
	}
	return p.start
}

// pause waits after a page if a node is busy. The pauses of concurrent transfers add up.
func (p *pacer) pause(ctx context.Context, took time.Duration, page []kv.Entry) {
	var limit time.Duration
	for i := range page {
		limit += pausePerEntry + pausePerByte*time.Duration(len(page[i].Value))
	}
	p.mu.Lock()
	now := time.Now()
	wait := time.Duration(0)
	if p.nodes.Busy() {
		wait = max(0, p.resume.Sub(now)) + min(pauseFactor*took, limit)
		p.resume = now.Add(wait)
	}
	p.mu.Unlock()
	if wait < time.Millisecond { // too short for a timer
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(wait):
	}
}

// paced is a replica that calls yield after each page of entries that is read.
type paced struct {
	antientropy.Replica
	yield func(began time.Time, page []kv.Entry)
}

// List implements [antientropy.Replica].
func (p paced) List(ctx context.Context, partition int, from []byte, values bool) ([]kv.Entry, []byte, error) {
	began := time.Now()
	entries, next, err := p.Replica.List(ctx, partition, from, values)
	p.yield(began, entries)
	return entries, next, err
}

// Get implements [antientropy.Replica].
func (p paced) Get(ctx context.Context, keys [][]byte) ([]kv.Entry, []error) {
	began := time.Now()
	entries, errs := p.Replica.Get(ctx, keys)
	p.yield(began, entries)
	return entries, errs
}
