package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/engine/txn/cache"
	"github.com/thunderdb/thunderdb/internal/engine/txn/format"
)

// With one or two replicas, one failed node can take a journal down while keys on other nodes survive. Its claims would
// block those keys, and its loss would undo their last commits. So in such a cluster, a batch stores and releases its
// keys before it replies. A large collection is left out, because its pages depend on the journal anyway.
//
// In any cluster, a batch does the same with the keys that it has claimed for a shortcut.

// maxWriteThroughKeys is the most keys that a transaction may write and still have them stored before its reply,
// because other requests wait meanwhile. It covers every atomic MSET and DEL.
const maxWriteThroughKeys = 8192

// noteWritten marks the keys of a run that has become part of the attempt.
func (b *batch) noteWritten(tx *Tx) {
	if len(tx.keyWrites) > maxWriteThroughKeys {
		return
	}
	for _, w := range tx.keyWrites {
		w.key.WriteThrough = b.cache.Attempt
	}
}

// freesScarceSpace reports whether the attempt has a DEL or MSET, and frees space that the next plain write may need.
// A claim keeps its key's old value in the stores.
func (b *batch) freesScarceSpace() bool {
	if b.growth >= 0 || !b.e.space.Scarce() {
		return false
	}
	return slices.ContainsFunc(b.outcomes, func(o outcome) bool { return o.request.Owner().Program == format.MultiKeyProgram })
}

// Borrow keeps the run from tying a key to the executor. Its batch releases a new claim before it replies, and does not
// prolong an earlier one.
func (tx *Tx) Borrow(key []byte) {
	b, inBatch := tx.host.(*batch)
	k := tx.key(key)
	if !inBatch || k == nil || b.borrowed[string(key)] {
		return
	}
	if b.borrowed == nil {
		b.borrowed = map[string]bool{}
	}
	b.borrowed[string(key)] = !k.Claimed()
}

// writeThrough stores and releases the keys of an applied attempt that must not wait for a write-back.
func (b *batch) writeThrough(ctx context.Context) {
	releasesAll := b.l.store.Outages.MinFailures() == 1 || b.freesScarceSpace()
	if !releasesAll && len(b.borrowed) == 0 {
		return
	}
	var keys []*cache.Key
	for _, k := range b.keys {
		neededClaim := k.WriteThrough == b.cache.Attempt || b.contended[string(k.Entry.Key)]
		due := releasesAll && neededClaim || b.borrowed[string(k.Entry.Key)]
		if due && collection.TreeOf(&k.Entry) == 0 {
			keys = append(keys, k)
		}
	}
	b.e.writer.WriteThrough(ctx, keys)
}
