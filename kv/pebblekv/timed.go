package pebblekv

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// isTimed reports whether an entry is claimed by a transaction, or is a hash with field TTLs. Such entries are
// indexed, because a node must find them after it starts.
func isTimed(e *kv.Entry) bool {
	if e.Deleted || collection.TypeOf(e.ContentType) == collection.String {
		return false
	}
	inner := *e
	claim.Unwrap(&inner)
	return claim.Is(e) || collection.HasFieldTTLs(&inner)
}

func timedKey(partition int, key []byte) []byte {
	dst := append(make([]byte, 0, entryHeader+len(key)), prefixDerived)
	dst = binary.BigEndian.AppendUint32(dst, uint32(partition))
	return append(dst, key...)
}

// Timed implements [derived.Summaries].
func (s summaries) Timed(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	return s.store.useBesideClaims(ctx, func(e *engine) error {
		return mergeClaims(e.claims.inRange(partition, nil, nil), visit, func(visit func(*kv.Entry) bool) error {
			return e.scanTimed(ctx, partition, visit)
		})
	})
}

// scanTimed visits the keys whose entries in Pebble are timed.
func (e *engine) scanTimed(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	held, built := e.sums.Summary(partition)
	if built && held.Timed > 0 {
		if err := e.visitTimed(ctx, partition, visit); err != nil {
			return err
		}
		built = e.sums.Built(partition) // Damage may have removed the index meanwhile.
	}
	if !built {
		return derived.ErrNotBuilt
	}
	return cmp.Or(e.gate.Check(ctx, partition), e.trusted())
}

func (e *engine) visitTimed(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: timedKey(partition, nil), UpperBound: timedKey(partition+1, nil)})
	if err != nil {
		return e.mapError("read the index of timed entries", err)
	}
	defer e.meter.prompt.finish(it)
	var entry kv.Entry
	for ok := it.First(); ok && ctx.Err() == nil; ok = it.Next() {
		entry, err = e.get(ctx, it.Key()[entryHeader:], entry.Value)
		if errors.Is(err, kv.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if isTimed(&entry) && !visit(&entry) {
			return nil
		}
	}
	if it.Error() != nil { // The entries may still be readable by a scan.
		return hiding(derived.ErrNotBuilt, it.Error())
	}
	return ctx.Err()
}
