package pebblekv

import (
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
)

// garbage estimates how much space a compaction would free. Its sizes are before compression. It is safe
// for concurrent use.
type garbage struct {
	// bytes is the size of all replaced entries, including those that Pebble has since compacted.
	bytes atomic.Int64
	// shrunk is how far the data is below its peak size since the last idle pass. Overwrites with
	// values of the same size do not change it.
	shrunk atomic.Int64
}

// replace records that one entry takes the place of another. Either may be nil, but not both.
func (g *garbage) replace(old *head, now *kv.Entry) {
	var freed int64
	if old != nil {
		g.bytes.Add(int64(old.size + overhead))
		freed = int64(overhead + len(old.Key) + old.size)
	}
	if now == nil {
		g.bytes.Add(int64(len(old.Key)) + keyRecordBytes(old.Key))
		freed += keyRecordBytes(old.Key)
	} else {
		freed -= sizeOf(now)
	}
	if old == nil {
		freed -= keyRecordBytes(now.Key)
	}
	g.shrink(freed)
}

// shrink adds to shrunk, which does not fall below zero.
func (g *garbage) shrink(bytes int64) {
	for {
		before := g.shrunk.Load()
		after := max(0, before+bytes)
		if after == before || g.shrunk.CompareAndSwap(before, after) {
			return
		}
	}
}

// guessGarbage estimates the garbage of a database that was just opened. Compression can hide it.
func (r *reclaimer) guessGarbage() {
	e := r.engine
	stored := e.ledger.load()
	excess := e.tableBytes() - stored.bytes - min(e.keyIndexBytes(), stored.size())
	r.garbage.bytes.Store(max(0, excess))
	// A smaller excess may just be the indexes, which must not trigger compaction after every restart. In that
	// case, sampling decides; see reclaim_sample.go.
	if shrunk := excess - stored.entries*overhead; shrunk >= e.tableBytes()/4 {
		r.garbage.shrink(shrunk)
	}
}

// leastGarbage returns the smallest amount of garbage that is worth a pass, which is about one table.
func (e *engine) leastGarbage() int64 { return e.memTableBytes(e.room.total()) / 4 }
