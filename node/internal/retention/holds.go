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
	// watchPrecision is how far the hold of a watch advances before it is saved and sent to the other members.
	watchPrecision = time.Minute
	// maxPin keeps an abandoned WATCH from holding tombstones for long.
	maxPin = 5 * time.Minute
)

// State is what members tell each other. Times are in Unix milliseconds; zero means none.
type State struct {
	Export    int64         `json:"export,omitempty"`    // start of the cluster's latest export
	Watch     int64         `json:"watch,omitempty"`     // when a watch that may resume was last open in the cluster
	Pin       int64         `json:"pin,omitempty"`       // the sender's oldest pin
	Threshold int64         `json:"threshold,omitempty"` // the sender's highest GC threshold
	Recovered int64         `json:"recovered,omitempty"` // when the sender last recovered from data loss
	Grace     time.Duration `json:"grace,omitempty"`     // set if the sender is short of space

	Extensions []Extension `json:"extensions,omitempty"` // all that the sender knows
}

// holds is the reasons to keep tombstones that this node knows of.
type holds struct {
	export, watch hold
	restore       atomic.Int64 // the latest
	extensions    extensions

	mu   sync.Mutex    // guards pins
	pins map[int64]int // how many there are for each time
}

// hold is the latest time at which the cluster has had a reason to keep tombstones. It survives restarts.
type hold struct {
	name, what string // in the store's metadata, and in errors
	at, saved  atomic.Int64
}

// note raises the time, but not far beyond this node's clock.
func (h *hold) note(at, now int64) {
	at = min(at, now+kv.MaxAhead.Milliseconds())
	for was := h.at.Load(); was < at && !h.at.CompareAndSwap(was, at); {
		was = h.at.Load()
	}
}

func (h *hold) load(ctx context.Context, meta kv.Metadata, now int64) error {
	var saved int64
	_, err := kv.LoadJSON(ctx, meta, h.name, h.what, &saved)
	h.at.Store(min(saved, now))
	h.saved.Store(saved)
	return err
}

// isUnsaved reports whether the saved time is wrong by more than a duration.
func (h *hold) isUnsaved(precision time.Duration) bool {
	difference := time.Duration(h.at.Load()-h.saved.Load()) * time.Millisecond
	return difference.Abs() > precision
}

// save stores the time. meta may be nil.
func (h *hold) save(ctx context.Context, meta kv.Metadata) error {
	at := h.at.Load()
	if meta != nil {
		if err := kv.SaveJSON(ctx, meta, h.name, h.what, at); err != nil {
			return err
		}
	}
	h.saved.Store(at)
	return nil
}

func (p *Policy) loadHolds(ctx context.Context) error {
	p.holds.export = hold{name: "lastexport", what: "the time of the last export"}
	p.holds.watch = hold{name: "lastwatch", what: "the time of the last watch"}
	p.holds.pins = map[int64]int{}
	if p.cfg.Meta == nil {
		return nil
	}
	now := p.cfg.Now()
	return errors.Join(p.holds.export.load(ctx, p.cfg.Meta, now), p.holds.watch.load(ctx, p.cfg.Meta, now), p.loadExtensions(ctx))
}

// HoldForExport asks all members to keep tombstones for MaxGrace, so that an incremental export can
// follow the one that starts now.
func (p *Policy) HoldForExport(ctx context.Context) {
	now := p.cfg.Now()
	p.holds.export.note(now, now)
	p.share(ctx)
}

// HoldForWatch keeps tombstones for Durations.Watch, so that a watch that is open now can resume. It does not wait.
func (p *Policy) HoldForWatch() {
	now := p.cfg.Now()
	p.holds.watch.note(now, now)
}

// Save persists the holds that have changed, and sends that of a watch to the other members. Exports and watches do not wait
// for it, because they must work while a store is full or stalled.
func (p *Policy) Save(ctx context.Context) error {
	var exportErr, watchErr, extensionsErr error
	if p.holds.export.isUnsaved(0) {
		exportErr = p.holds.export.save(ctx, p.cfg.Meta)
	}
	if p.holds.watch.isUnsaved(watchPrecision) {
		watchErr = p.holds.watch.save(ctx, p.cfg.Meta)
		if watchErr == nil { // A failing store would repeat this at every call.
			p.share(ctx)
		}
	}
	if p.cfg.Meta != nil {
		extensionsErr = p.saveExtensions(ctx)
	}
	return errors.Join(exportErr, watchErr, extensionsErr)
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
	h.pins[since] += n
	if h.pins[since] == 0 {
		delete(h.pins, since)
	}
}

// heldFrom returns the time from which the holds need tombstones. One that the GC threshold has
// already passed is of no use, and is ignored.
func (p *Policy) heldFrom(cluster State) int64 {
	now := p.cfg.Passed()
	grace := &p.cfg.Grace
	if now-p.holds.restore.Load() < grace.RestoreHold.Milliseconds() {
		return 0
	}
	from := earliest(cluster.Pin, now)
	keepFor := func(period time.Duration, neededFrom int64) {
		if oldest := now - period.Milliseconds(); neededFrom >= max(cluster.Threshold, oldest) {
			from = min(from, oldest)
		}
	}
	keepFor(grace.Max, p.holds.export.at.Load()-grace.ExportMargin.Milliseconds())
	keepFor(grace.Watch, p.holds.watch.at.Load()-grace.ExportMargin.Milliseconds())
	return earliest(from, p.extendedFrom(cluster.Threshold))
}

// earliest returns the lower of two times, ignoring a zero.
func earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}
