package txn

import (
	"math"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/skew"
	"github.com/thunderdb/thunderdb/kv"
)

// A plain write replaces a claim if its version is above the claim's stored one, and it may have got
// that version long before a commit that it follows. So the versions that transactions give a key stay
// below the stored version of its claim. Then the versions that clients see only increase.

// In milliseconds.
const (
	// backdate covers ordinary clock skew. If the key's coordinator is further behind, a batch that
	// claims the key executes again with lower versions.
	backdate = 50
	// maxClaimAge bounds how far a version can trail its commit: an older claim is rewritten first.
	// Write-backs renew the claims of busy keys more often than that.
	maxClaimAge = int64(skew.ClaimAge / time.Millisecond)
)

// nextVersion returns the version of a key's next write, by a transaction that began to claim keys at a time.
func (w *workspace) nextVersion(s *slot, began int64) kv.Version {
	at := kv.Reading(w.now - backdate)
	if s.held() && min(began, w.now)-s.renewed <= maxClaimAge { // by w.now, a slow batch could renew its claims forever
		at = min(at, s.ceiling-1)
	}
	last := s.current().Version
	if at <= last.Time && last.Written() && last.Node < math.MaxUint64-math.MaxUint32 { // clear of eviction floors
		return kv.Version{Time: last.Time, Node: last.Node + 1}
	}
	return kv.Version{Time: max(at, last.Time+1), Node: w.epoch}
}

// renew records a stored version of the slot's claim, which was written no earlier than now.
func (s *slot) renew(stored kv.Version, now int64) {
	s.ceiling, s.renewed = max(s.ceiling, stored.Time), max(s.renewed, now)
}

// belowCeiling reports whether the attempt may commit its version of a claimed key.
func (s *slot) belowCeiling() bool { return s.next == nil || s.next.Version.Time < s.ceiling }

// staysBelow reports whether a claim is too low for an entry, which may be nil, although it was rewritten since a time.
// Rewriting it again would not help before the clock of the key's coordinator has caught up.
func (s *slot) staysBelow(next *kv.Entry, since int64) bool {
	return next != nil && s.held() && s.renewed >= since && next.Version.Time >= s.ceiling
}
