package cache

import (
	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// Key is a client's key.
type Key struct {
	Slot
	// Stored is the version by which the key is validated and claimed while it has no claim.
	Stored kv.Version
	// FoundEpoch is the epoch of the claim that the key had when it was read, or 0.
	FoundEpoch uint64
	// Fetched is the batch that read the key.
	Fetched uint64
	// Uses counts the commits that have written the key since the last write-back.
	Uses int
	// Pinned keeps the claim through the next write-back.
	Pinned bool
	// Peeked is set if the key was read from one replica, until a quorum has confirmed it. It is never set between batches.
	Peeked bool
	// WatchedSince is the earliest kv.Condition.Since of the watches that have found the key unchanged, or 0.
	WatchedSince int64
	// Readahead is nil unless the key's writers have missed other keys.
	Readahead *Readahead

	claimState

	// WantClaim makes the attempt claim the key even if it is unchanged.
	WantClaim bool
	// WantRenewal makes the attempt rewrite a claim that is getting old.
	WantRenewal bool
	// Waker is the last run whose write of the key may serve a waiter.
	Waker uint64
	// WriteThrough is the last attempt that must store the key before it replies.
	WriteThrough uint64
	// Borrowed is the last batch that has claimed the key for a request that leaves no claims.
	Borrowed uint64

	// Private is zero unless the key is in the cache of a background run.
	Private PrivateKey
}

// PrivateKey is what a background run notes about its copy of a key.
type PrivateKey struct {
	// VersionRead is set if the program may depend on the version, even if the key is missing.
	VersionRead bool
	// Discarded is set once the run has dropped the value.
	Discarded bool
	// Installed is set once the run has offered a copy to the executor's cache.
	Installed bool
}

// ReadKey returns the key that a [storage.ReadOp] has found, and its stored claim if it has one. The key does not hold
// that claim, but wants a new one.
func ReadKey(name []byte, r *kv.Result) (*Key, claim.Claim) {
	k := &Key{Stored: storage.VersionOf(r)}
	found, claimed := claim.Parse(&r.Entry)
	switch {
	case claimed:
		// A claim of the executor's own journal has no pending commits, because a takeover writes those back.
		k.Entry = found.Entry
		k.FoundEpoch = found.ID.Epoch
		k.WantClaim = true
		if k.Entry.Version.IsZero() { // the claim may hide a tombstone
			k.Entry.Version = k.Stored
		}
	case r.Err != nil:
		k.Entry = kv.Entry{Version: k.Stored, Expires: r.Entry.Expires, Deleted: true}
	default:
		k.Entry = r.Entry
		claim.Unwrap(&k.Entry)
	}
	k.Entry.Key = name
	return k, found
}

// Copy returns a key with the same committed state and claim, for another cache.
func (k *Key) Copy() *Key {
	other := &Key{Slot: Slot{Entry: k.Entry}, Stored: k.Stored, FoundEpoch: k.FoundEpoch, WantClaim: k.WantClaim && !k.Claimed()}
	if k.Claimed() {
		other.Hold(k.claim, 0)
	}
	other.Renew(kv.Version{Time: k.ceiling}, k.renewed)
	return other
}

// AddKey adds a key that was just read.
func (c *Cache) AddKey(k *Key) {
	c.Keys[k.Name()] = k
	c.KeyBytes += k.Size()
}

// KeepKey is like AddKey for a key that should not hasten the next write-back.
func (c *Cache) KeepKey(k *Key) {
	c.Keys[k.Name()] = k
	c.KeptBytes += k.Size()
}

// DropKey forgets a key, unless another slot has replaced it.
func (c *Cache) DropKey(k *Key) {
	if c.Keys[string(k.Entry.Key)] == k {
		delete(c.Keys, string(k.Entry.Key))
	}
}

// CommitKey makes the attempt's write the committed state.
func (c *Cache) CommitKey(k *Key, seq uint64) {
	if invariant.Enabled {
		k.checkCommit(seq)
		if k.Next.Version.Compare(k.Entry.Version) <= 0 {
			invariant.Violated("a commit raises a key's visible version", "%q from %v to %v", k.Entry.Key, k.Entry.Version, k.Next.Version)
		}
	}
	c.KeyBytes += len(k.Next.Value) - len(k.Entry.Value)
	k.replace(k.Next, seq)
	k.Next = nil
	k.Uses++
}

// RedoKey applies a logged change, unless the key has it already or a blind write has replaced its claim.
func (c *Cache) RedoKey(k *Key, it *format.Item) {
	if k.claim != it.Claim {
		return
	}
	if e, ok := k.patched(it); ok {
		c.KeyBytes += len(e.Value) - len(k.Entry.Value)
		k.replace(&e, it.Seq)
	}
}

// Claims counts the claimed keys.
func (c *Cache) Claims() int {
	n := 0
	for _, k := range c.Keys {
		if k.Claimed() {
			n++
		}
	}
	return n
}

// VisibleAt returns an entry as clients see it at a time: with Deleted set if it has expired.
func VisibleAt(e *kv.Entry, now int64) *kv.Entry {
	if e.Deleted || e.Live(now) {
		return e
	}
	return &kv.Entry{Key: e.Key, Version: e.Version, Expires: e.Expires, Deleted: true}
}

// SameAs reports whether a program that has read the key at a time would find the same in a visible entry.
func (k *Key) SameAs(visible *kv.Entry, readAt int64) bool {
	missing := !k.Entry.Live(readAt)
	if missing != visible.Deleted {
		return false
	}
	if missing && !k.Private.VersionRead {
		return true
	}
	return k.Entry.Version == visible.Version
}
