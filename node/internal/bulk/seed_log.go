package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	seedsName   = "seeds" // in the store's metadata
	seedsFormat = 1
	// closedSeedsFormat is the format while the cluster is closed. Releases that would serve its keys refuse that.
	closedSeedsFormat = 2
	seedsWhat         = "the list of loaded files"
)

type savedSeeds struct {
	Format int       `json:"format"`
	Marks  seedMarks `json:"marks"`
}

func saveSeeds(ctx context.Context, meta kv.Metadata, marks seedMarks) error {
	saved := savedSeeds{seedsFormat, marks}
	if marks.isClosed() {
		saved.Format = closedSeedsFormat
	}
	return kv.SaveJSON(ctx, meta, seedsName, seedsWhat, saved)
}

// SeedLog is a node's copy of the cluster's marks. Every node keeps one, so the marks outlive
// the nodes that loaded the files.
type SeedLog struct {
	meta kv.Metadata // nil if the store has none

	saving sync.Mutex // held while marks is replaced
	marks  atomic.Pointer[seedMarks]
}

// Open loads the log. A store that is not in use starts with an empty one, whatever it has saved
// for an earlier cluster. One that is in use but has no log is from a release that loaded files without marks.
func (l *SeedLog) Open(ctx context.Context, meta kv.Metadata, inUse bool) error {
	l.meta = meta
	l.marks.Store(&seedMarks{})
	if meta == nil {
		return nil
	}
	if !inUse {
		return saveSeeds(ctx, meta, seedMarks{})
	}
	var saved savedSeeds
	if found, err := kv.LoadJSON(ctx, meta, seedsName, seedsWhat, &saved); found || err != nil {
		l.marks.Store(&saved.Marks)
		return cmp.Or(feature.CheckFormat(saved.Format, closedSeedsFormat), err)
	}
	l.marks.Store(new(unrecordedMarks()))
	_ = saveSeeds(ctx, meta, l.snapshot()) // A node on a full disk must still start.
	return nil
}

// snapshot returns the current marks, which must not be modified.
func (l *SeedLog) snapshot() seedMarks { return *l.marks.Load() }

// merge adds marks and saves the result. The order of merges does not matter.
func (l *SeedLog) merge(ctx context.Context, in seedMarks) error {
	if len(in) == 0 {
		return nil
	}
	return l.update(ctx, func(m seedMarks) seedMarks { return m.joined(in) })
}

// setPlan replaces the plan. No other member may have the previous one.
func (l *SeedLog) setPlan(ctx context.Context, plan seedMarks) error {
	return l.update(ctx, func(m seedMarks) seedMarks { return m.withPlan(plan) })
}

func (l *SeedLog) update(ctx context.Context, change func(seedMarks) seedMarks) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	next := change(l.snapshot())
	if l.meta != nil && !maps.Equal(next, l.snapshot()) {
		if err := saveSeeds(ctx, l.meta, next); err != nil {
			return err
		}
	}
	l.marks.Store(&next)
	return nil
}

// ForJoiners implements topology.Notes. It returns all marks of a closed cluster, and otherwise at most that it is open.
func (l *SeedLog) ForJoiners() json.RawMessage {
	marks := l.snapshot()
	loading, hasPlan := marks[loadingKey]
	if !hasPlan {
		return nil
	}
	if loading.Done {
		marks = seedMarks{loadingKey: loading}
	}
	notes, _ := json.Marshal(marks) // These types cannot fail.
	return notes
}

// Adopt implements topology.Notes.
func (l *SeedLog) Adopt(ctx context.Context, notes json.RawMessage) error {
	var plan seedMarks
	if len(notes) > 0 {
		if err := json.Unmarshal(notes, &plan); err != nil {
			return fmt.Errorf("read the plan of the initial data: %w", err)
		}
	}
	return l.setPlan(ctx, plan)
}

// Carry saves the log in a store that may have lost its metadata. If the store is empty, the files'
// keys are gone too, and the log starts empty, unless the cluster is still closed.
func (l *SeedLog) Carry(ctx context.Context, meta kv.Metadata, empty bool) error {
	if empty && !l.snapshot().isClosed() {
		return saveSeeds(ctx, meta, seedMarks{})
	}
	return saveSeeds(ctx, meta, l.snapshot())
}
