package pebblekv

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// A record of claims has the Pebble key "255 1 number", where the number takes 4 bytes. Its value has the key and the
// encoded entry of each claim, both after their length as a varint. Records have tables of their own.
//
// An engine reads the records only when it opens. A claim in them still waits if it is newer than all else that its key has,
// so their order does not matter. If that cannot be found out because of damage, any key may have lost a write.

var claimSpan = pebble.KeyRange{Start: []byte{prefixClaims, 1}, End: []byte{prefixClaims, 2}}

func claimRecordKey(number uint32) []byte {
	return binary.BigEndian.AppendUint32(slices.Clip(claimSpan.Start), number)
}

// stageClaimRecord adds the record of the claims that the batch adds, if there are any.
func (w *work) stageClaimRecord() error {
	if w.claimed.record == nil {
		return nil
	}
	w.record = w.record[:0]
	for _, c := range w.claimed.added {
		w.header = kv.AppendEntry(w.header[:0], &c.Entry)
		w.record = appendSized(w.record, c.Key)
		w.record = appendSized(w.record, w.header)
	}
	return w.batch.Set(claimRecordKey(w.claimed.record.number), w.record, nil)
}

func appendSized(dst, data []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(data)))
	return append(dst, data...)
}

// parseClaimRecord returns the claims of a record, whose keys and values alias it. Any error wraps kv.ErrCorrupt.
func parseClaimRecord(record []byte) (claims []kv.Entry, err error) {
	for in := (wire.Reader{Rest: record}); len(in.Rest) > 0; {
		key := in.Bytes()
		entry, err := kv.ParseEntry(in.Bytes()) // A failed reader returns no bytes, which is an error.
		if err != nil {
			return nil, err
		}
		entry.Key = key
		claims = append(claims, entry)
	}
	return claims, nil
}

// deleteUnusedRecords durably deletes the records that no claim needs. The caller has claimTable.turn.
func (e *engine) deleteUnusedRecords() error {
	numbers := e.claims.unusedRecords()
	if len(numbers) == 0 {
		return nil
	}
	w := work{engine: e}
	w.begin(0)
	defer w.closeBatch()
	for _, number := range numbers {
		if err := w.batch.Delete(claimRecordKey(number), nil); err != nil {
			return e.mapError("delete a record of claims", err)
		}
	}
	if err := w.commit(!e.noSync); err != nil {
		return err
	}
	e.claims.forgetRecords(numbers)
	return nil
}

// recoverClaims fills the table from the records, and settles the claims if it can. After damage, it leaves the table empty
// and sets lostClaims.
func (e *engine) recoverClaims() error {
	err := e.replayClaims()
	if err == nil {
		return e.settleAllClaims()
	}
	e.memory.borrow(-e.claims.memory.Load())
	e.claims = newClaimTable()
	err = e.confirmLoss("the claims of transactions", err)
	if loss, ok := errors.AsType[*damage.LossError](err); ok {
		e.lostClaims = loss
		return nil
	}
	return err
}

func (e *engine) replayClaims() error {
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: claimSpan.Start, UpperBound: claimSpan.End})
	if err != nil {
		return e.mapError("read the claims", err)
	}
	defer e.meter.prompt.finish(it)
	for ok := it.First(); ok; ok = it.Next() {
		record, err := it.ValueAndErr()
		if err != nil {
			return e.mapError("read the claims", err)
		}
		if err := e.replayRecord(it.Key()[len(claimSpan.Start):], record); err != nil {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return e.mapError("read the claims", err)
	}
	return e.trusted()
}

func (e *engine) replayRecord(number, record []byte) error {
	claims, err := parseClaimRecord(record)
	if err != nil {
		return err
	}
	if len(number) != 4 {
		return fmt.Errorf("%w: a record of claims has the number %x", kv.ErrCorrupt, number)
	}
	w := works.Get().(*work)
	defer w.release()
	w.engine = e
	w.entries = claims
	w.place()
	w.prefetchPiece(e.stopping, w.places, foregroundReads)
	e.claims.startReplay(&w.claimed, binary.BigEndian.Uint32(number))
	err = w.reading(func() error { return w.eachKey(w.places, (*work).replayClaim) })
	e.memory.borrow(e.claims.end(&w.claimed, err == nil, func() {}))
	return err
}

// replayClaim lets a claim wait again, unless it was replaced or settled.
func (w *work) replayClaim(places []place) error {
	p := places[0]
	logged := w.entry(p)
	waiting, stored, err := w.lookUpLocked(p)
	if err != nil {
		return err
	}
	if newest := visible(waiting, stored); newest != nil && !logged.Supersedes(&newest.Entry) {
		return nil
	}
	if waiting != nil {
		w.claimed.removed = append(w.claimed.removed, waiting)
	}
	w.claimed.added = append(w.claimed.added, newWaitingClaim(int(p.partition), logged, stored))
	return nil
}

// noteLostClaims closes all partitions because claims could not be recovered, unless an earlier engine has done so.
func (s *Store) noteLostClaims(loss *damage.LossError) {
	all := extent{Claims: true, Closed: s.cfg.allPartitions()}
	if slices.ContainsFunc(s.incidents.load().tableIncidents(), func(in *incident) bool { return in.contains(all) }) {
		return
	}
	s.noteDamage(loss.File, loss.Cause, all)
}

// salvageClaims passes the claims of some partitions, which must be sorted, from the readable records to apply.
func (c *config) salvageClaims(ctx context.Context, files integrity.SalvageFiles, partitions []int, apply func([]kv.Entry) error) error {
	return files.Read(ctx, []pebble.KeyRange{claimSpan}, func(_ []byte, values [][]byte) error {
		claims, _ := parseClaimRecord(values[0]) // A salvage skips what it cannot read.
		claims = slices.DeleteFunc(claims, func(e kv.Entry) bool {
			_, wanted := slices.BinarySearch(partitions, kv.Partition(e.Key, c.partitions))
			return !wanted
		})
		if len(claims) == 0 {
			return nil
		}
		return apply(claims)
	})
}
