package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A batch saves a round trip by peeking: it reads missed keys from its node's own replica
// instead of a quorum. Such an entry may be stale, or may not have reached a quorum yet. These rules make that safe:
//
//  1. Step 2 confirms each peeked key that the attempt has used: by the condition of its claim, or else by a quorum
//     read beside the claims. Validation alone is not enough, because the entry might reach a quorum only during it.
//  2. Step 2 drops all other peeked keys, so later attempts and background runs never see one.
//  3. Claims, large collections and pages are always read from a quorum.
//  4. Only the programs of clients see peeked keys. Their results, including errors, leave only after validation.

// peekPause is for how many batches an executor uses quorums after a wrong peek, which costs a whole attempt.
const peekPause = 16

// mayPeek reports whether the attempt may read the missed keys from this node's replica.
func (b *batch) mayPeek() bool {
	if b.cache.Batch < b.e.peekFrom {
		return false
	}
	if b.l.Evicts() { // Only a quorum can tell whether a key was evicted.
		return false
	}
	if slices.ContainsFunc(b.e.sessions.Queue(), b.isInternal) {
		return false
	}
	outages := b.l.store.Outages.Suspected()
	for _, name := range b.missed.All() {
		key := []byte(name)
		isLocal := slices.Contains(b.l.node.Replicas(key), b.l.node.Name())
		if b.missed.Kind(name) == storage.Page || !isLocal || !outages.Available(key) {
			return false
		}
	}
	return true
}

// isInternal reports whether a request is a system program or a step of a background run. Those may change the
// executor's state before their batch is validated.
func (b *batch) isInternal(r *session.Request) bool {
	return r.Step != nil || b.l.systemPrograms[r.Program] != nil
}

// peekMissed caches the missed keys, and reports whether it has. If any needs a quorum read, it caches none, because
// the others can share that round trip.
func (b *batch) peekMissed(ctx context.Context, extent fetchExtent) bool {
	if !b.mayPeek() {
		return false
	}
	var found []*cache.Key
	readBytes := b.readBytes
	usable := true
	b.readMissed(ctx, *b.l.store.OneReplica(), "", extent, func(name []byte, r *kv.Result) bool {
		k := peekedKey(name, r)
		found = append(found, k)
		readBytes += len(r.Entry.Value)
		usable = usable && k != nil && readBytes <= b.readLimit()
		return usable
	})
	if !usable {
		return false
	}
	b.readBytes = readBytes
	for _, k := range found {
		if b.cache.Keys[string(k.Entry.Key)] == nil {
			b.cache.AddKey(k)
			b.peeked = append(b.peeked, k)
		}
	}
	return true
}

// peekedKey returns the key that one replica has returned, or nil if it must be read from a quorum.
func peekedKey(name []byte, r *kv.Result) *cache.Key {
	if storage.ReadError(r) != nil || claim.Is(&r.Entry) {
		return nil
	}
	k, _ := cache.ReadKey(name, r)
	if collection.TreeOf(&k.Entry) != 0 {
		return nil
	}
	k.Peeked = true
	return k
}

// startConfirming starts a quorum read of peeked keys. The returned function waits for it, and reports whether all
// the keys were current.
func (b *batch) startConfirming(ctx context.Context, keys []*cache.Key) (wait func() bool) {
	if len(keys) == 0 {
		return func() bool { return true }
	}
	ops := versionReads(keys)
	done := make(chan []kv.Result, 1)
	go func() { done <- b.l.store.DoAll(ctx, ops) }()
	return func() bool {
		for i, r := range <-done {
			k := keys[i]
			isMissing := r.Err != nil // An expired value and its tombstone have the same version.
			if err := storage.ReadError(&r); err != nil {
				b.fail(k.Entry.Key, err)
			} else if unchanged(k, &r) && isMissing == k.Entry.Deleted {
				b.confirm(k)
			}
		}
		return !slices.ContainsFunc(keys, func(k *cache.Key) bool { return k.Peeked })
	}
}

// confirm makes a key count as fetched if it was peeked.
func (b *batch) confirm(k *cache.Key) {
	if k.Peeked {
		k.Peeked = false
		k.Fetched = b.cache.Batch
	}
}

// dropUnconfirmed applies rule 2, and pauses peeking if the attempt has used a wrong entry.
func (b *batch) dropUnconfirmed() {
	for _, k := range b.peeked {
		if !k.Peeked {
			continue
		}
		b.cache.DropKey(k)
		if k.Touched == b.cache.Attempt {
			b.e.peekFrom = b.cache.Batch + peekPause
		}
	}
}
