package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A mark is a Version.Time below which a replica's partition is complete: the replica holds every
// value that a majority has stored or ever will, and none that was deleted. A key that is missing
// under an active mark therefore has no value below it; see [Obsolete].
//
// A mark is saved first, and activated once the other replicas in the GC pass have saved it too. That keeps a
// replica from declaring the entries of an equally complete one obsolete. A restart activates saved marks.

const marksName = "marks" // metadata key; the value is empty or has one varint per partition

type partitionMark struct {
	saved, active atomic.Uint64
	changed       atomic.Uint64 // the value of marks.changes when this partition's marks last changed
	seen          atomic.Uint64 // the highest active mark that another replica has answered with
}

type marks struct {
	meta    kv.Metadata
	of      []partitionMark
	highest atomic.Uint64
	changes atomic.Uint64
	saving  chan struct{} // held while marks change; see flushes.lock
}

func (r *Replica) loadMarks(ctx context.Context, cfg *Config) error {
	m := &marks{meta: cfg.Meta, of: make([]partitionMark, cfg.Partitions), saving: make(chan struct{}, 1)}
	r.marks = m
	if r.thresholds == nil || r.Disabled == gcrule.Persist {
		return nil
	}
	saved, err := m.meta.LoadMeta(ctx, marksName)
	if errors.Is(err, kv.ErrNotFound) || (err == nil && len(saved) == 0) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("load the collection marks: %w", err)
	}
	for p := range m.of {
		mark, size := binary.Uvarint(saved)
		hasExcess := p == len(m.of)-1 && size != len(saved)
		if size <= 0 || hasExcess {
			return fmt.Errorf("load the collection marks: %w: they do not match %d partitions", kv.ErrCorrupt, len(m.of))
		}
		m.set(p, mark, mark)
		saved = saved[size:]
	}
	return nil
}

// resetMarks removes the marks of a store that has lost data.
func resetMarks(ctx context.Context, meta kv.Metadata) error {
	if _, err := meta.LoadMeta(ctx, marksName); errors.Is(err, kv.ErrNotFound) {
		return nil
	}
	return meta.SaveMeta(ctx, marksName, []byte{})
}

func (m *marks) lock() (unlock func()) {
	m.saving <- struct{}{}
	return func() { <-m.saving }
}

// set updates a partition's marks. It advances the change counter first, so that a concurrent read detects the
// update; see Replica.addMark.
func (m *marks) set(p int, saved, active uint64) {
	if invariant.Enabled {
		m.of[p].checkChange(saved, active)
	}
	m.highest.Store(max(m.highest.Load(), saved))
	m.of[p].changed.Store(m.changes.Add(1))
	m.of[p].saved.Store(saved)
	m.of[p].active.Store(active)
}

// save persists and then publishes new marks for some partitions. The caller holds the lock.
func (m *marks) save(ctx context.Context, to map[int]uint64) error {
	if len(to) == 0 {
		return nil
	}
	encoded := make([]byte, 0, len(m.of)*binary.MaxVarintLen64)
	for p := range m.of {
		mark, changes := to[p]
		if !changes {
			mark = m.of[p].saved.Load()
		}
		encoded = binary.AppendUvarint(encoded, mark)
	}
	if err := m.meta.SaveMeta(ctx, marksName, encoded); err != nil {
		return fmt.Errorf("save the collection marks: %w", err)
	}
	for p, mark := range to {
		m.set(p, mark, min(mark, m.of[p].active.Load()))
	}
	return nil
}

// reset removes the marks of partitions. It must precede the removal of their entries.
func (m *marks) reset(ctx context.Context, partitions []int) error {
	defer m.lock()()
	to := map[int]uint64{}
	for _, p := range partitions {
		if m.of[p].saved.Load() > 0 {
			to[p] = 0
		}
	}
	return m.save(ctx, to)
}

// UsesMarks reports whether this replica takes part in tombstone collection that needs only a majority of the
// replicas; see [Replica.Mark]. Every replica that has GC thresholds does.
func (r *Replica) UsesMarks() bool { return r.thresholds != nil }

// Mark returns the saved mark of a partition. A mark is an HLC timestamp below which the partition is complete:
// the replica has every value that a majority has stored, and none that was deleted.
func (r *Replica) Mark(partition int) uint64 { return r.marks.of[partition].saved.Load() }

// SaveMarks raises the marks of partitions. ring is the caller's ring version.
func (r *Replica) SaveMarks(ctx context.Context, ring uint64, to map[int]uint64) error {
	defer r.marks.lock()()
	if s := r.keeper.State(); s.RefusesWrite(ring) {
		return Stale(r.name, s)
	}
	raised := map[int]uint64{}
	for p, mark := range to {
		if r.thresholds == nil || mark > r.thresholds.of(p) {
			return fmt.Errorf("%s: the mark of partition %d is above its GC threshold", r.name, p)
		}
		if mark > r.Mark(p) {
			raised[p] = mark
		}
	}
	return r.marks.save(ctx, raised)
}

// ActivateMarks puts saved marks into effect.
func (r *Replica) ActivateMarks(ring uint64, to map[int]uint64) error {
	defer r.marks.lock()()
	defer r.latch.enter()() // A concurrent Fence either waits for this change or prevents it.
	if s := r.keeper.State(); s.RefusesWrite(ring) {
		return Stale(r.name, s)
	}
	for p, mark := range to {
		if mark > r.Mark(p) {
			return fmt.Errorf("%s has not saved the mark of partition %d", r.name, p)
		}
		r.marks.set(p, r.Mark(p), max(mark, r.marks.of[p].active.Load()))
	}
	return nil
}

// markQuestion saves or activates marks.
const markQuestion peer.Question[markRequest, struct{}] = "mark"

type markRequest struct {
	Ring       uint64 `json:"ring"`
	Time       uint64 `json:"time,string"`
	Partitions []int  `json:"partitions"`
	Activate   bool   `json:"activate,omitempty"`
}

func (r *Replica) answerMark(ctx context.Context, in markRequest) (struct{}, error) {
	if err := r.checkPartitions(in.Partitions); err != nil {
		return struct{}{}, err
	}
	if err := r.AwaitRing(ctx, in.Ring, 0); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, r.mark(ctx, in)
}

func (r *Replica) mark(ctx context.Context, in markRequest) error {
	to := make(map[int]uint64, len(in.Partitions))
	for _, p := range in.Partitions {
		to[p] = in.Time
	}
	if in.Activate {
		return r.ActivateMarks(in.Ring, to)
	}
	return r.SaveMarks(ctx, in.Ring, to)
}
