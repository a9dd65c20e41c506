package retention

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	question   = "retention"  // the control call that takes and returns a State
	exportName = "lastexport" // in the store's metadata
	exportWhat = "the time of the last export"

	// maxPin keeps an abandoned WATCH from holding tombstones for long.
	maxPin = 5 * time.Minute
)

// State is what members tell each other. Times are in Unix milliseconds; zero means none.
type State struct {
	Export    int64         `json:"export,omitempty"`    // start of the cluster's latest export
	Pin       int64         `json:"pin,omitempty"`       // the sender's oldest pin
	Threshold int64         `json:"threshold,omitempty"` // the sender's highest GC threshold
	Recovered int64         `json:"recovered,omitempty"` // when the sender last recovered from data loss
	Grace     time.Duration `json:"grace,omitempty"`     // set if the sender is short of space

	Extensions []Extension `json:"extensions,omitempty"` // all that the sender knows
}

// holds is the reasons to keep tombstones that this node knows of.
type holds struct {
	export, restore atomic.Int64 // the latest of each
	saved           atomic.Int64 // export, as last saved
	extensions      extensions

	mu   sync.Mutex    // guards pins, and writes of export
	pins map[int64]int // how many there are for each time
}

func (p *Policy) loadHolds(ctx context.Context) error {
	p.holds.pins = map[int64]int{}
	if p.cfg.Meta == nil {
		return nil
	}
	var export int64
	_, err := kv.LoadJSON(ctx, p.cfg.Meta, exportName, exportWhat, &export)
	p.holds.export.Store(min(export, p.cfg.Now()))
	p.holds.saved.Store(export)
	return errors.Join(err, p.loadExtensions(ctx))
}

// HoldForExport asks all members to keep tombstones for MaxGrace, so that an incremental export can
// follow the one that starts now.
func (p *Policy) HoldForExport(ctx context.Context) {
	p.noteExport(p.cfg.Now())
	p.share(ctx)
}

func (p *Policy) noteExport(at int64) {
	p.holds.mu.Lock()
	defer p.holds.mu.Unlock()
	p.holds.export.Store(max(p.holds.export.Load(), min(at, p.cfg.Now()+kv.MaxAhead.Milliseconds())))
}

// Save persists the holds of exports if they have changed. Exports do not wait for it, because
// they must work while a store is full or stalled.
func (p *Policy) Save(ctx context.Context) error {
	if p.cfg.Meta == nil {
		return nil
	}
	return errors.Join(p.saveExport(ctx), p.saveExtensions(ctx))
}

func (p *Policy) saveExport(ctx context.Context) error {
	export := p.holds.export.Load()
	if export == p.holds.saved.Load() {
		return nil
	}
	err := kv.SaveJSON(ctx, p.cfg.Meta, exportName, exportWhat, export)
	if err == nil {
		p.holds.saved.Store(export)
	}
	return err
}

// HoldForRestore briefly suspends this node's collections. A restored record cannot keep a version
// that is below the GC threshold.
func (p *Policy) HoldForRestore() { p.holds.restore.Store(p.cfg.Now()) }

// Pin keeps the tombstones of all writes from now on, until release is called, which must happen
// once. None of these writes has a version before since.
func (p *Policy) Pin() (since int64, release func()) {
	since = p.cfg.Now() - skew.WriteLag.Milliseconds()
	p.holds.addPin(since, 1)
	return since, func() { p.holds.addPin(since, -1) }
}

func (h *holds) addPin(since int64, n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pins[since] += n; h.pins[since] == 0 {
		delete(h.pins, since)
	}
}

// heldFrom returns the time from which the holds need tombstones. One that the GC threshold has
// already passed is of no use, and is ignored.
func (p *Policy) heldFrom(cluster State) int64 {
	now := p.cfg.Passed()
	longest := p.cfg.Grace.Max.Milliseconds()
	if now-p.holds.restore.Load() < p.cfg.Grace.RestoreHold.Milliseconds() {
		return 0
	}
	from := earliest(cluster.Pin, now)
	if max(cluster.Export-p.cfg.Grace.ExportMargin.Milliseconds(), p.cfg.Loading()) >= max(cluster.Threshold, now-longest) {
		from = now - longest
	}
	return earliest(from, p.extendedFrom(cluster.Threshold))
}

// earliest returns the lower of two times, ignoring a zero.
func earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}
