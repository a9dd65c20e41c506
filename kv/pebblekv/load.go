package pebblekv

import (
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// A load is a series of bulk writes from clients. Once it has doubled the number of entries, its writes skip
// work that would not pay off:
//
//  1. They write no change records. A scan for their changes reads at most twice as much as the index would.
//  2. They do not cache new keys. The preload (preload.go) does that afterward.
const (
	// A load ends once it adds fewer than minLoad entries within loadGap.
	loadGap = 10 * time.Second
	minLoad = 1 << 15
	// longestLoad limits the duration of a load, so that a steady stream of pipelined writes is indexed again.
	longestLoad = 2 * time.Minute
	// loadLead is how far into the future each batch of a load suspends the recording of changes.
	loadLead = 250 * time.Millisecond
)

// loadDetector recognizes bulk loads. It is safe for concurrent use.
type loadDetector struct {
	mu          sync.Mutex // guards what follows
	began, grew time.Time
	// before and most are the store's entry counts at the times began and grew.
	before, most int64
}

// doubles records a bulk write, and reports whether the current load has more than doubled the number of entries.
func (d *loadDetector) doubles(now time.Time, entries int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	isNew := now.Sub(d.grew) >= loadGap || now.Sub(d.began) >= longestLoad
	if isNew {
		d.began = now
		d.before = entries
	}
	if isNew || entries >= d.most+minLoad {
		d.grew = now
		d.most = entries
	}
	return entries > 2*d.before+minLoad
}

// detectLoad sets w.loading if a piece with this many keys is part of a load. Transfers between nodes never
// count as loads, because verifying them needs the change index.
func (w *work) detectLoad(keys int) {
	w.loading = false
	if keys < bulkKeys || w.purpose != forValue {
		return
	}
	now := time.Now()
	w.loading = w.loads.doubles(now, w.ledger.load().entries)
	if w.loading {
		w.periods.horizon.Store(max(w.periods.horizon.Load(), now.Add(loadLead).UnixMilli()))
		sleep.Wake(w.uncached)
	}
}
