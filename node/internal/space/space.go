// Package space tracks which stores of the cluster are full or nearly so, and coordinates eviction.
//
// A node checks its own store several times a second, and tells the other nodes while it is low on space.
// A healthy cluster sends nothing. What a node knows of the others is only a forecast: it decides in which
// order replicas get a write, or delays it briefly, and never refuses one.
//
// In a cache, an [Evictor] decides when the node may evict, and the store chooses the keys.
package space

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
)

const question peer.Question[report, struct{}] = "space"

const (
	checkEvery      = 250 * time.Millisecond
	announceEvery   = time.Second
	announceTimeout = 500 * time.Millisecond
	// reportAge is how long a report counts unless it is renewed.
	reportAge = 5 * time.Second
	// catchUpEvery limits the repairs that a store triggers if it keeps filling up.
	catchUpEvery = 3 * time.Second
	// A store is low on space with less than lowBytes, and less than one lowShare-th of its size, free.
	lowBytes, lowShare = 64 << 20, 4
	// margin allows for other writes since a report, in bytes.
	margin = 1 << 20
)

// report is the state of one store. It is also the message between nodes.
type report struct {
	Storage uint64 `json:"storage"`
	Low     bool   `json:"low,omitempty"`
	Full    bool   `json:"full,omitempty"`    // implies Low
	Crowded bool   `json:"crowded,omitempty"` // implies Low; see Config.Crowded
	Free    int64  `json:"free,omitempty"`    // bytes
	at      time.Time
}

// improvesOn reports whether the store has gained space since an earlier report.
func (r report) improvesOn(earlier report) bool {
	noLongerFull := earlier.Full && !r.Full
	noLongerLow := earlier.Low && !r.Low
	return noLongerFull || noLongerLow
}

// Config holds a Tracker's collaborators.
type Config struct {
	Self  *member.Self
	Store kv.Store
	// Room is as in [kv.Bounded], but does not call a store that hangs.
	Room func() (free, total int64)
	// Unwritable returns kv.ErrFull if the node cannot save its own state.
	Unwritable func() error
	// Crowded reports whether tombstones crowd the local store, so that writes should wait for their collection.
	Crowded func() bool
	// Freed is called when the local store has gained space, and once at the start if it is not full.
	Freed func()
	// CatchUp is called when any store has gained space, to deliver the writes that it has missed.
	CatchUp func()
}

// Tracker is safe for concurrent use.
type Tracker struct {
	cfg      Config
	anyLow   atomic.Bool // whether low has entries, which spares writes the lock
	improved atomic.Bool // CatchUp is due

	mu  sync.RWMutex      // guards low
	low map[uint64]report // by storage ID
}

// New returns a Tracker, which Run starts.
func New(cfg Config) *Tracker { return &Tracker{cfg: cfg, low: map[uint64]report{}} }

// Full returns kv.ErrFull with the current reason if the local store has no space for new values.
func (t *Tracker) Full() error {
	if store, ok := t.cfg.Store.(ability.FullChecker); ok {
		return cmp.Or(store.Full(), t.cfg.Unwritable())
	}
	if free, total := t.cfg.Room(); health.Exhausted(free, total) {
		return fmt.Errorf("%w: %s of %s are free", kv.ErrFull, humanize.IBytes(uint64(free)), humanize.IBytes(uint64(total)))
	}
	return t.cfg.Unwritable()
}

// AnyLow reports whether any store is known to be low on space.
func (t *Tracker) AnyLow() bool { return t.anyLow.Load() }

// MayRefuse reports whether a store is likely to have no space for a write of the given size.
func (t *Tracker) MayRefuse(storage uint64, size int) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	r, low := t.low[storage]
	return low && (r.Full || r.Free < 2*int64(size)+margin) // a disk store writes a value twice
}

// Remaining returns the free bytes of a store, and reports whether it is low on space. Only then are they known.
func (t *Tracker) Remaining(storage uint64) (free int64, low bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	r, low := t.low[storage]
	if r.Full {
		return 0, true
	}
	return r.Free, low
}

// IsFull reports whether a store has said that it is full, or has just refused a write.
func (t *Tracker) IsFull(storage uint64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.low[storage].Full
}

// IsCrowded reports whether a store has recently said that tombstones crowd it.
func (t *Tracker) IsCrowded(storage uint64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.low[storage].Crowded
}

// NoteRefusal records that a store has refused a write for lack of space. That covers the time until
// its next report.
func (t *Tracker) NoteRefusal(storage uint64) {
	if !t.MayRefuse(storage, 0) {
		t.record(report{Storage: storage, Low: true, Crowded: t.IsCrowded(storage)})
	}
}

func (t *Tracker) record(r report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.improvesOn(t.low[r.Storage]) {
		t.improved.Store(true)
	}
	r.at = time.Now()
	t.low[r.Storage] = r
	maps.DeleteFunc(t.low, func(_ uint64, known report) bool { return !known.Low || r.at.Sub(known.at) > reportAge })
	t.anyLow.Store(len(t.low) > 0)
}

// Register makes a server accept the reports of other nodes.
func (t *Tracker) Register(answers peer.Answers) {
	question.Register(answers, func(_ context.Context, r report) (struct{}, error) {
		t.record(r)
		return struct{}{}, nil
	})
}

// Run watches the local store until ctx is cancelled.
func (t *Tracker) Run(ctx context.Context) error {
	last := t.measure()
	if !last.Full {
		t.cfg.Freed() // an earlier process may have found it full
	}
	var announced, caughtUp time.Time
	for {
		now := t.measure()
		t.record(now)
		if now.improvesOn(last) {
			t.cfg.Freed()
		}
		changed := now.Low != last.Low || now.Full != last.Full || now.Crowded != last.Crowded
		needsRenewal := now.Low && time.Since(announced) >= announceEvery
		if changed || needsRenewal {
			t.announce(ctx, now)
			announced = time.Now()
		}
		if time.Since(caughtUp) >= catchUpEvery && t.improved.Swap(false) {
			t.cfg.CatchUp()
			caughtUp = time.Now()
		}
		last = now
		if !sleep.For(ctx, sleep.Aligned(checkEvery)) {
			return nil
		}
	}
}

// measure returns the state of the local store.
func (t *Tracker) measure() report {
	free, total := t.cfg.Room()
	r := report{Storage: t.cfg.Self.ID, Full: t.Full() != nil, Free: free}
	r.Low = r.Full || free < min(lowBytes, total/lowShare)
	r.Crowded = r.Low && t.cfg.Crowded()
	return r
}

func (t *Tracker) announce(ctx context.Context, r report) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	_, _, _ = member.AskAll(ctx, t.cfg.Self, question, r) // reports are repeated, and expire
}
