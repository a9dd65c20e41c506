package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
)

// With one or two replicas, one failed node can take a journal down while keys on other nodes survive. Its claims would
// block those keys, and its loss would undo their last commits. So in such a cluster, a batch stores and releases its
// keys before it replies. A large collection is left out, because its pages depend on the journal anyway.
//
// In any cluster, a request that stands in for plain commands can ask for the same. That applies only to the keys that had no claim.

// maxWriteThroughKeys is the most keys that a transaction may write and still have them stored before its reply,
// because other requests wait meanwhile.
const maxWriteThroughKeys = 8192

// noteWritten marks the keys of a run that has become part of the attempt.
func (b *batch) noteWritten(tx *Tx, r *session.Request) {
	if len(tx.keyWrites) > maxWriteThroughKeys {
		return
	}
	for _, w := range tx.keyWrites {
		w.key.WriteThrough = b.cache.Attempt
		if r.LeavesNoClaims && !w.key.Claimed() {
			w.key.Borrowed = b.cache.Batch
		}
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

// writeThrough stores and releases the keys that an applied attempt has written, or has claimed after a conflict.
func (b *batch) writeThrough(ctx context.Context) {
	appliesToAll := b.l.store.Outages.MinFailures() == 1 || b.freesScarceSpace()
	var keys []*cache.Key
	for _, k := range b.keys {
		due := k.Borrowed == b.cache.Batch
		if appliesToAll {
			due = k.WriteThrough == b.cache.Attempt || b.contended[string(k.Entry.Key)]
		}
		if due && collection.TreeOf(&k.Entry) == 0 {
			keys = append(keys, k)
		}
	}
	b.e.writer.WriteThrough(ctx, keys)
}
