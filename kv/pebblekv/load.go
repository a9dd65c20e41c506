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
//  2. They do not cache the heads of new keys. The preload does that afterwards.
const (
	// A load ends when it has taken loadGap to add minLoad entries.
	loadGap = 10 * time.Second
	minLoad = 1 << 15
	// longestLoad ends one that never slows down, so that steady pipelined writes are indexed again.
	longestLoad = 2 * time.Minute
	// loadLead is how far the horizon of the index is kept ahead of the clock.
	loadLead = 250 * time.Millisecond
)

// loadDetector finds the loads of an engine. It is safe for concurrent use.
type loadDetector struct {
	mu          sync.Mutex // guards what follows
	began, grew time.Time
	// before counts the entries when the load began, and most counts them at the time grew.
	before, most int64
}

// doubles records a large piece, and reports whether its load has doubled the store.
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
