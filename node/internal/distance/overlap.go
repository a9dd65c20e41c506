package distance

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// ExtraConns is how many connections a node may open to overlap frames, and so also how many it may receive.
const ExtraConns = 128

// minFileLimit is the lowest limit on open files that allows for ExtraConns. Peers get only a quarter of the limit.
const minFileLimit = 4096

// ExtraConnsPerPeer returns each peer's equal share of [ExtraConns].
func (t *Table) ExtraConnsPerPeer() int {
	if t.lacksFiles {
		return 0
	}
	return ExtraConns / max(1, len(t.all()))
}

// ReadWait returns how long a read over a link waits without load, or 0 if that is too short to overlap reads.
func (t *Table) ReadWait(l *Link) time.Duration { return wait(t.estimate(l), 0) }

// WriteWait returns how long a write over a link waits without load, or 0 if that is too short to overlap
// writes. This node's disk stands in for the peer's.
func (t *Table) WriteWait(l *Link) time.Duration { return wait(t.estimate(l), t.fsyncs.shortest()) }

// UsualWriteWait returns the [Table.WriteWait] of a link of the usual distance.
func (t *Table) UsualWriteWait() time.Duration { return wait(t.median(), t.fsyncs.shortest()) }

// WriteWaitAt returns the [Table.WriteWait] of a write that a node coordinates. That node waits for other replicas, so the
// result is at least the usual one.
func (t *Table) WriteWaitAt(name string) time.Duration {
	return wait(max(t.of(name), t.median()), t.fsyncs.shortest())
}

// estimate returns a link's distance, or the usual one if that is unknown.
func (t *Table) estimate(l *Link) time.Duration {
	if d := l.Distance(); d > 0 {
		return d
	}
	return t.median()
}

func wait(distance, fsync time.Duration) time.Duration {
	if distance+fsync/2 < Distant { // Overlapping writes still wait for each other's fsyncs, so they gain less.
		return 0
	}
	return distance + fsync
}

// SampleFsync records how long a small durable write has taken. It should be called about once a second.
func (t *Table) SampleFsync(took time.Duration) { t.fsyncs.add(took) }

const (
	// fsyncPeriod is for how many samples a quick fsync is remembered at least. Load delays every fsync for minutes at
	// a time, and a disk seldom changes its speed.
	fsyncPeriod     = 1800
	minFsyncSamples = 4
)

// fsyncs tracks the shortest recent durable write. It is safe for concurrent use.
type fsyncs struct {
	least atomic.Int64

	mu                sync.Mutex // It guards the fields below.
	count             int
	current, previous time.Duration // These are the shortest samples of two periods.
}

func (f *fsyncs) add(took time.Duration) {
	if took <= 0 { // The store has not been measured.
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count%fsyncPeriod == 0 {
		f.previous = cmp.Or(f.current, took)
		f.current = took
	}
	f.count++
	f.current = min(f.current, took)
	if f.count >= minFsyncSamples {
		f.least.Store(int64(min(f.current, f.previous)))
	}
}

// shortest returns 0 until there are enough samples.
func (f *fsyncs) shortest() time.Duration { return time.Duration(f.least.Load()) }

// BatchTime is the moving average of how long the batches of a queue take. It is not safe for concurrent use.
type BatchTime struct{ mean time.Duration }

// Add records the duration of a batch.
func (b *BatchTime) Add(took time.Duration) { b.mean += (took - b.mean) / 16 }

// Mean returns the average.
func (b *BatchTime) Mean() time.Duration { return b.mean }

// FavorsOverlap reports whether a batch should start before the previous one has ended. A batch has up to
// rounds serial waits for the network and the disk. If it takes much longer than those, it is waiting for a
// CPU or for bandwidth, and smaller batches would make that worse.
func (b *BatchTime) FavorsOverlap(wait time.Duration, rounds int) bool {
	const spareRounds = 2
	return b.mean < wait*time.Duration(rounds+spareRounds)
}
