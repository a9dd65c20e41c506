package cache

import (
	"math"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// ClaimState says whether the executor may commit writes of a key.
//
//	Absent --> Held --> Releasing
//	            |           ^
//	            +--> HandingOff
//
// A key leaves the cache once its release or handoff is stored, or once a blind write has replaced its claim.
type ClaimState uint8

const (
	// Absent means that the executor has no claim. A batch validates the key by its stored version.
	Absent ClaimState = iota
	// Held means that the stores have the executor's claim, unless a blind write has replaced it.
	Held
	// Releasing means that the release may arrive at any time, so no commit may use the claim again.
	Releasing
	// HandingOff is like Releasing, but the release reserves the key for another journal.
	HandingOff
)

// canBecome reports whether a change of state is allowed.
func (s ClaimState) canBecome(next ClaimState) bool {
	switch next {
	case Held:
		return s == Absent || s == Held
	case Releasing:
		return s == Held || s == HandingOff
	case HandingOff:
		return s == Held
	}
	return false
}

// claimState is the claim on a key. Only setState changes its state.
type claimState struct {
	state ClaimState
	// receiver is the journal of a handoff.
	receiver claim.Journal
	// claim is zero if and only if the state is Absent.
	claim claim.ID
	// ceiling is at most the time in the claim's stored version.
	ceiling uint64
	// renewed is at most the time of the claim's last write, in Unix milliseconds.
	renewed int64
}

func (k *Key) setState(next ClaimState) {
	if invariant.Enabled && !k.state.canBecome(next) {
		invariant.Violated("a claim follows its state diagram", "key %q from %d to %d", k.Entry.Key, k.state, next)
	}
	k.state = next
}

// State returns the state of the key's claim.
func (k *Key) State() ClaimState { return k.state }

// Claim returns the ID of the key's claim, which is zero if it is Absent.
func (k *Key) Claim() claim.ID { return k.claim }

// Claimed reports whether the state is not Absent.
func (k *Key) Claimed() bool { return k.state != Absent }

// Leaving reports whether the state is Releasing or HandingOff.
func (k *Key) Leaving() bool { return k.state == Releasing || k.state == HandingOff }

// Hold records that the stores have a claim, and the last commit that wrote the key under it.
func (k *Key) Hold(id claim.ID, seq uint64) {
	k.setState(Held)
	k.claim = id
	k.Seq = seq
}

// Release makes the next write-back remove the claim. It cancels a handoff.
func (k *Key) Release() { k.setState(Releasing) }

// HandOff makes the next write-back give the key to a journal.
func (k *Key) HandOff(to claim.Journal) {
	k.setState(HandingOff)
	k.receiver = to
}

// ClaimOp returns the write that claims the key if it is unchanged. With contended, the key's coordinator also
// diverts blind writes for a while.
func (k *Key) ClaimOp(id claim.ID, contended bool, now int64) kv.Op {
	c := claim.Claim{ID: id, Contended: contended, Entry: k.Entry}
	return k.aboveCurrent(kv.Op{Verb: kv.Put, Entry: c.Stored(), If: k.unchanged(contended, now)})
}

// RenewalOp returns the write-back that raises the stored version of a claim.
func (k *Key) RenewalOp() kv.Op { return k.aboveCurrent(k.WriteBackOp()) }

// aboveCurrent keeps the coordinator from giving a write the time of an older ballot, if that is too low for the attempt.
func (k *Key) aboveCurrent(op kv.Op) kv.Op {
	op.Version.Time = k.Current().Version.Time + 1
	return op
}

// unchanged returns the condition that an unclaimed key is as it was read.
func (k *Key) unchanged(contended bool, now int64) *kv.Condition {
	c := &kv.Condition{Matches: true, Match: []kv.Version{k.Stored}, Tombstones: true}
	hasEntry := k.Stored.Written()
	switch {
	case k.Peeked && hasEntry: // An expired value and its tombstone have the same version.
		c.Tombstones = k.Entry.Deleted
		c.NoneMatchAny = k.Entry.Deleted
	case k.Peeked: // The replica may have missed a write and its purge or flush, which WATCH must notice.
		c.Since = ceilMillis(k.Stored)
	case !hasEntry && k.WatchedSince != 0 && !contended:
		// The cache may have missed them too. A contended key is exempt, because its claim would otherwise keep
		// failing while its coordinator has a higher GC threshold than this node.
		c.Since = max(k.WatchedSince, ceilMillis(k.Stored))
	case !hasEntry:
		c.Since = now + time.Hour.Milliseconds() // it matches any key without an entry
	}
	return c
}

// ceilMillis returns the first positive Unix millisecond that is not before a version.
func ceilMillis(v kv.Version) int64 {
	millis := v.Wall().UnixMilli()
	if kv.Reading(millis) < v.Time {
		millis++
	}
	return max(1, millis)
}

// WriteBackOp returns the write that stores a claimed key's committed state, and does with the claim what its
// state says.
func (k *Key) WriteBackOp() kv.Op {
	c := &claim.Claim{ID: k.claim, Seq: k.Seq, Entry: k.Entry}
	switch k.state {
	case Releasing:
		return storage.ReleaseOp(c)
	case HandingOff:
		return storage.HandOffOp(c, k.receiver)
	}
	return storage.RewriteOp(c)
}

// A plain write replaces a claim if its version is above the claim's stored one, and it may have got that version
// long before a commit that it follows. So the versions that transactions give a key stay below the stored version
// of its claim, the ceiling. Then the versions that clients see only increase.
//
// These constants are in milliseconds.
const (
	// backdate covers ordinary clock skew. If the key's coordinator is further behind, a batch that
	// claims the key executes again with lower versions.
	backdate = 50
	// maxClaimAge bounds how far a version can trail its commit: an older claim is rewritten first.
	// Write-backs renew the claims of busy keys more often than that.
	maxClaimAge = int64(skew.ClaimAge / time.Millisecond)
)

// NextVersion returns the version of the key's next write in an epoch. The transaction's time is now, and it
// started to claim its keys at began.
func (k *Key) NextVersion(epoch uint64, now, began int64) kv.Version {
	at := kv.Reading(now - backdate)
	age := min(began, now) - k.renewed // measured by now alone, a slow batch could renew its claims forever
	if k.Claimed() && age <= maxClaimAge {
		at = min(at, k.ceiling-1)
	}
	last := k.Current().Version
	belowEvictionFloors := last.Node < math.MaxUint64-math.MaxUint32
	if at <= last.Time && last.Written() && belowEvictionFloors {
		return kv.Version{Time: last.Time, Node: last.Node + 1}
	}
	return kv.Version{Time: max(at, last.Time+1), Node: epoch}
}

// Renew records a stored version of the claim, which was written no earlier than now.
func (k *Key) Renew(stored kv.Version, now int64) {
	k.ceiling = max(k.ceiling, stored.Time)
	k.renewed = max(k.renewed, now)
}

// Aging reports whether the claim should be rewritten before a long transaction relies on it.
func (k *Key) Aging(now int64) bool { return k.Claimed() && now-k.renewed > maxClaimAge/2 }

// BelowCeiling reports whether the attempt may commit its version of a claimed key.
func (k *Key) BelowCeiling() bool { return k.Next == nil || k.Next.Version.Time < k.ceiling }

// StaysBelow reports whether the claim is too low for an entry, which may be nil, although it was rewritten since
// a time. Rewriting it again would not help before the clock of the key's coordinator has caught up.
func (k *Key) StaysBelow(next *kv.Entry, since int64) bool {
	if next == nil || !k.Claimed() {
		return false
	}
	return k.renewed >= since && next.Version.Time >= k.ceiling
}
