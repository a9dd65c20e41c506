package pebblekv

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// A transaction's claim is usually replaced within a second. So it waits in memory, and Pebble gets only the entry that
// replaces it. To settle a claim is to store it as an ordinary entry. The rules are:
//
//  1. A waiting claim is newer than its key's entry in Pebble, and hides it. Pebble's entries, counts and derived records,
//     and the entry cache, agree with each other as if no claim were waiting. Only the key index lists its key at once.
//  2. The claims of a batch are durable in one record (claims_record.go). The record is deleted after all of them were
//     replaced or settled, and so follows those writes in the log.
//  3. The table of claims (claims_table.go) changes only after Pebble has taken a batch, and before the batch's keys are
//     unlocked. A failed batch therefore leaves nothing to undo.
//  4. While a call of [Store.use] runs, no claim waits and no record exists. That is the default for every method. Removing
//     an entry needs it, because a replay would take a replaced claim for the newest entry of its key.
//  5. Apply, Expire and the reads run beside the claims, and take them into account (claims_view.go). So a read never has to
//     write, which a full store could not do.
//  6. Claims also settle when they are old, and when an engine opens or closes.
//  7. Claims wait only in a store of [claimsFormat], which older releases refuse.
const (
	// maxWaitingValue is the size of the largest value that waits. Indexes are a small part of the cost of larger ones.
	maxWaitingValue = 4 << 10
	// claimRounds is how many rounds of upkeep a claim may wait.
	claimRounds = 8
)

// claimKeeper implements ability.ClaimKeeper for a store.
type claimKeeper struct{ *Store }

// LetClaimsWait implements ability.ClaimKeeper.
func (k claimKeeper) LetClaimsWait() error {
	if k.cfg.format.Load() >= claimsFormat {
		return nil
	}
	return k.useBesideClaims(context.Background(), func(e *engine) error {
		if err := e.writable(); err != nil {
			return err
		}
		return k.incidents.raiseFormat(claimsFormat)
	})
}

// maxWaitingBytes limits the memory of the waiting claims, which is taken from the cache.
func (e *engine) maxWaitingBytes() int64 { return min(e.cache/4, 2*e.memTable) }

// mayWait reports whether an entry is a claim that is worth keeping in memory.
func (e *engine) mayWait(entry *kv.Entry) bool {
	if !claim.Is(entry) || entry.Expires != 0 || len(entry.Value) > maxWaitingValue {
		return false
	}
	// Settling cannot be refused, so the disk must have space for all claims above its reserve.
	return e.format.Load() >= claimsFormat && e.room.spare.Load() >= written*e.maxWaitingBytes()
}

// stageApplied is [work.stage] for Apply. waiting is the key's waiting claim or nil, and stored is its entry in Pebble or nil.
func (w *work) stageApplied(partition int, waiting *waitingClaim, stored *head, now *kv.Entry) error {
	if waiting == nil {
		w.notify(partition, stored, now)
	} else {
		w.notify(partition, &waiting.head, now)
		w.claimed.removed = append(w.claimed.removed, waiting)
	}
	if !w.mayWait(now) || !w.claims.admit(&w.claimed, memoryOf(now), w.maxWaitingBytes()) {
		return w.stageStored(partition, stored, now)
	}
	if waiting == nil && stored == nil {
		w.noteKey(keyChange{key: now.Key})
	}
	w.claimed.added = append(w.claimed.added, newWaitingClaim(partition, now, stored))
	return nil
}

// stageSettling adds a locked key's waiting claim to the batch as an ordinary entry.
func (w *work) stageSettling(c *waitingClaim) error {
	w.claimed.removed = append(w.claimed.removed, c)
	w.key = appendEntryKey(w.key[:0], c.partition, c.Key)
	return w.stageStored(c.partition, c.hidden, &c.Entry)
}

// withoutClaims settles all claims, deletes their records, and calls do while no claim can wait.
func (e *engine) withoutClaims(ctx context.Context, do func() error) error {
	hasRecords := e.claims.pause()
	defer e.claims.resume()
	if hasRecords {
		if err := e.awaitSettling(ctx); err != nil {
			return err
		}
	}
	return do()
}

// awaitSettling settles all claims on another goroutine, so that ctx can end the wait for a disk that hangs.
func (e *engine) awaitSettling(ctx context.Context) error {
	select {
	case e.claims.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	settled := make(chan error, 1)
	e.background.Go(func() {
		defer func() { <-e.claims.turn }()
		e.claims.awaitBatches()
		settled <- e.settleClaims(e.claims.olderThan(0))
	})
	select {
	case err := <-settled:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// keepSettlingClaims runs the rounds of upkeep for as long as there are records, until the engine is closed.
func (e *engine) keepSettlingClaims() {
	settling := task.New(e.stopping, e.log, task.Spec{Name: "storing of claims"})
	e.runUpkeep(settling, e.claims.recorded, func(ctx context.Context) error {
		if !e.claims.hasRecords() || !sleep.For(ctx, e.pace.claimRound) {
			return nil
		}
		defer sleep.Wake(e.claims.recorded) // The next round finds out whether records are left.
		return e.settleOldClaims()
	})
}

// settleOldClaims is one round of upkeep.
func (e *engine) settleOldClaims() error {
	e.claims.turn <- struct{}{}
	defer func() { <-e.claims.turn }()
	e.claims.nextRound()
	return e.settleClaims(e.claims.olderThan(claimRounds))
}

// settleClaims settles the claims of some keys, and then deletes the records that no claim needs. The caller has
// claimTable.turn.
func (e *engine) settleClaims(keys []kv.Entry) error {
	if err := e.writable(); err != nil {
		return err
	}
	w := works.Get().(*work)
	defer w.release()
	w.engine = e
	w.entries = keys
	w.place()
	const settledAtOnce = 256 // Their keys are locked meanwhile.
	for rest := w.places; len(rest) > 0; {
		n := min(len(rest), settledAtOnce)
		if err := w.settlePiece(rest[:n]); err != nil {
			return fmt.Errorf("store the waiting claims: %w", err)
		}
		rest = rest[n:]
	}
	return e.deleteUnusedRecords()
}

// settlePiece needs no sync, because the claims' records outlast its batch.
func (w *work) settlePiece(places []place) error {
	defer w.unlock()
	defer w.closeBatch()
	err := w.stagePiece(places, func(w *work, places []place) error {
		if c := w.claims.find(places[0].key()); c != nil {
			return w.stageSettling(c)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.commit(false)
}

// settleAllClaims is for an engine that has no users. One that cannot write keeps its records.
func (e *engine) settleAllClaims() error {
	if !e.claims.hasRecords() || e.writable() != nil {
		return nil
	}
	e.claims.turn <- struct{}{}
	defer func() { <-e.claims.turn }()
	return e.settleClaims(e.claims.olderThan(0))
}
