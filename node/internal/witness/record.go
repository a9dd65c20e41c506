package witness

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	recordName   = "witness" // in the store's metadata
	recordWhat   = "the history of the store"
	recordFormat = 1

	// AdvanceEvery is how often Advance should be called.
	AdvanceEvery = time.Second
	// entriesPerAdvance bounds the disk writes to about 5 KB per call: a larger record is saved less often.
	entriesPerAdvance = 100

	// usualRuns is how many runs are kept once all members have been checked, and maxRuns how many until then.
	usualRuns = 8
	maxRuns   = 1000
	// maxRemoved is how many removed members are remembered.
	maxRemoved = 32
)

// record is what a witness saves. It stays valid while an earlier release runs on the store, because such a release
// announces no position.
type record struct {
	Format   int                 `json:"format"`
	Storage  uint64              `json:"storage,string"`
	History  history             `json:"history"`
	Peers    map[uint64]position `json:"peers,omitempty"`
	Rollback *rollback           `json:"rollback,omitempty"`
	// Removed has the last members that were removed without having been checked, oldest first.
	Removed []uint64 `json:"removed,omitempty"`
}

type savedPosition struct {
	position position
	at       time.Time
}

// Load reads what earlier processes have saved. recovered is when the store last continued after a loss of data, in
// Unix milliseconds, or 0. That loss may have included the record.
func (w *Witness) Load(ctx context.Context, recovered int64) error {
	if w.cfg.Meta == nil {
		return nil
	}
	others := w.cfg.Ring.Others()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.others = others
	exists, err := kv.LoadJSON(ctx, w.cfg.Meta, recordName, recordWhat, &w.record)
	if err := cmp.Or(feature.CheckFormat(w.record.Format, recordFormat), err); err != nil {
		return err
	}
	switch {
	case !exists:
		w.record.History.Era = uint64(max(0, recovered))
	case w.record.Storage != w.cfg.Storage: // The store was emptied or quarantined, or has resumed its former ID.
		w.beginEra()
	case w.record.Rollback.stops(w.cfg.Storage):
		close(w.found)
	}
	w.record.Format = recordFormat
	w.record.Storage = w.cfg.Storage
	return nil
}

// ForgetPeers discards the positions of all peers. It is for a store that was emptied, and so is no witness any more.
func (w *Witness) ForgetPeers() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.record.Peers)
}

// Advance saves a new position and those of the peers, if that is due. Calls of Advance and Save must not overlap.
func (w *Witness) Advance(ctx context.Context) error {
	next, due := w.prepareSave()
	if !due {
		return nil
	}
	if err := w.Save(ctx, w.cfg.Meta); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.skips = (len(w.record.Peers) + len(w.record.History.Runs)) / entriesPerAdvance
	w.syncing = append(w.syncing, savedPosition{next, time.Now()})
	w.announceDurable()
	return nil
}

// prepareSave returns the position to save, or false if no save is due.
func (w *Witness) prepareSave() (position, bool) {
	serving := w.cfg.Ring.Serving()
	others := w.cfg.Ring.Others()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.announceDurable()
	if w.skips > 0 {
		w.skips--
		return position{}, false
	}
	if serving {
		w.prune(others)
	}
	alone := serving && len(others) == 0
	if w.cfg.Meta == nil || w.Err() != nil || alone {
		return position{}, false
	}
	w.record.History.trim(maxRuns)
	return w.record.History.advance(w.run), true
}

// announceDurable applies rule 2. The caller holds w.mu.
func (w *Witness) announceDurable() {
	for len(w.syncing) > 0 && time.Since(w.syncing[0].at) >= w.cfg.SyncDelay {
		if durable := w.syncing[0].position; durable.era == w.record.History.Era {
			w.announced = durable
		}
		w.syncing = w.syncing[1:]
	}
}

// prune forgets the nodes that are not members, and applies rule 5. The caller holds w.mu.
func (w *Witness) prune(others []uint64) {
	members := make(map[uint64]bool, len(others))
	for _, storage := range others {
		members[storage] = true
	}
	w.noteRemovals(members)
	w.others = others
	keepOnly(w.record.Peers, members)
	keepOnly(w.checked, members)
	keepOnly(w.firsthand, members)
	if len(w.checked) == len(members) {
		w.record.History.trim(usualRuns)
	}
}

// noteRemovals compares the other members with those of the last look. The caller holds w.mu.
func (w *Witness) noteRemovals(members map[uint64]bool) {
	removed := slices.DeleteFunc(w.record.Removed, func(storage uint64) bool { return members[storage] })
	for _, storage := range w.others {
		_, checked := w.checked[storage]
		if !members[storage] && !checked && !slices.Contains(removed, storage) {
			removed = append(removed, storage)
		}
	}
	w.record.Removed = removed[max(0, len(removed)-maxRemoved):]
}

func keepOnly[V any](byStorage map[uint64]V, members map[uint64]bool) {
	maps.DeleteFunc(byStorage, func(storage uint64, _ V) bool { return !members[storage] })
}

// Save writes the record to the node's store, which may have been reopened.
func (w *Witness) Save(ctx context.Context, meta kv.Metadata) error {
	if w.cfg.Meta == nil {
		return nil
	}
	w.mu.Lock()
	data, err := json.Marshal(&w.record)
	w.mu.Unlock()
	if err == nil {
		err = meta.SaveMeta(ctx, recordName, data)
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", recordWhat, err)
	}
	return nil
}
