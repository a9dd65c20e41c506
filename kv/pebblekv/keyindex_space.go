package pebblekv

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
)

// The key index can be as large as the entries, so a store that was written without it may have no space for it.
// A rebuild follows these rules to leave the space that writes need:
//
//  1. When it opens, a store without a complete index estimates its size, and omits it unless it fits; see
//     sizing.KeyIndexFits.
//  2. Clients write meanwhile, so the rebuild also gives the index up once half of that rule's margin is gone.
//  3. An omitted index is neither written nor read, and its records are removed. The other derived records are
//     built as usual, and are kept until the store opens with enough space.
//  4. The stored lineage records the omission. Release 0.9.0 then discards all derived records, and so does not take
//     the empty index for a complete one.
//  5. The change index can take the same space again until it is trimmed. If both do not fit, no changes are recorded
//     during the rebuild.

// negligibleKeyIndex is the size below which omitting the index would free too little to matter.
const negligibleKeyIndex = minMemTable

// rebuildSpace holds an engine's decisions under these rules.
type rebuildSpace struct {
	omitted atomic.Int64 // the estimated size of the key index if that is omitted, and otherwise 0
	freed   atomic.Bool  // The records of the omitted index have been removed.
	tight   bool         // Rule 5 applies. It does not change once the engine is open.
}

func (e *engine) omitsKeyIndex() bool { return e.space.omitted.Load() > 0 }

var _ derived.KeyIndexOmitter = indexes{}

// OmittedKeyIndex provides derived.OmittedKeyIndex.
func (x indexes) OmittedKeyIndex() int64 {
	if e := x.now.Load().engine; e != nil {
		return e.space.omitted.Load()
	}
	return 0
}

// planRebuild applies rules 1 and 5 while the engine opens. wasOmitted says that the loaded records lack the key index.
func (e *engine) planRebuild(wasOmitted bool) error {
	if !wasOmitted && (e.readOnly || e.sums.AllBuilt(e.partitions)) {
		return nil
	}
	free, capacity := e.lastingRoom()
	free += e.keyIndexBytes()
	fits := func(size int64) bool {
		return capacity == 0 || size < negligibleKeyIndex || sizing.KeyIndexFits(size, free, capacity)
	}
	size := e.keyIndexBound()
	if !fits(2 * size) {
		size = e.estimateKeyIndex()
	}
	e.space.tight = !fits(2 * size)
	var err error
	switch {
	case e.readOnly:
		e.space.omitted.Store(max(1, size))
	case !fits(size):
		err = e.omitKeyIndex(size)
	case wasOmitted:
		err = e.resetDerived(e.deleteDerived)
	}
	e.periods.horizon.Store(e.horizonAt(time.Now()))
	return err
}

// leaveSpaceForWrites applies rules 2 and 3. It precedes each step of a rebuild.
func (e *engine) leaveSpaceForWrites(ctx context.Context) error {
	if err := e.writable(); err != nil {
		return err
	}
	if size, crowds := e.keyIndexCrowdsWrites(); crowds {
		unlock := e.lockAll()
		err := e.omitKeyIndex(size)
		unlock()
		if err != nil {
			return err
		}
	}
	return e.freeOmittedKeyIndex(ctx)
}

// keyIndexCrowdsWrites reports whether rule 2 applies, and if so, the estimated size of the complete index.
func (e *engine) keyIndexCrowdsWrites() (size int64, crowds bool) {
	if e.omitsKeyIndex() || e.sums.AllBuilt(e.partitions) {
		return 0, false
	}
	free, capacity := e.lastingRoom()
	lacksMargin := func(size int64) bool {
		return size >= negligibleKeyIndex && free < sizing.KeyIndexMargin(size, capacity)/2
	}
	if !lacksMargin(e.keyIndexBound()) {
		return 0, false
	}
	size = max(e.estimateKeyIndex(), e.keyIndexBytes())
	return size, lacksMargin(size)
}

// lastingRoom returns the free and total bytes for values. The space that compactions hold temporarily counts as free.
func (e *engine) lastingRoom() (free, capacity int64) {
	before := e.temporaryBytes() // A compaction may grow or finish while the free space is measured.
	free, capacity = e.room.forValues()
	return free + max(before, e.temporaryBytes()), capacity
}

// omitKeyIndex durably stops the use of a key index of the given size. No write may be in progress.
func (e *engine) omitKeyIndex(size int64) error {
	batch := e.db.NewBatch()
	defer batch.Close()
	_ = batch.Set(lineageKey, []byte(e.lineage.withoutKeyIndex()), nil) // Only an indexed batch can fail.
	if err := e.commitDerived(batch); err != nil {
		return err
	}
	e.space.omitted.Store(size)
	e.log.Warn("the disk has no space for the key index, so listings are slower: see thunderdb status",
		"dir", e.dir, "size", humanize.IBytes(uint64(size)))
	return nil
}

// freeOmittedKeyIndex removes the records of an omitted index. Unlike a range deletion, an excision needs no
// compaction, for which the disk may be too full.
func (e *engine) freeOmittedKeyIndex(ctx context.Context) error {
	if !e.omitsKeyIndex() || e.space.freed.Load() {
		return nil
	}
	if err := e.db.Excise(ctx, keyIndexSpan); err != nil {
		return e.mapError("remove the key index", err)
	}
	e.space.freed.Store(true)
	return e.trusted()
}
