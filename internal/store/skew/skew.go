// Package skew bounds how far the time in a write's [kv.Version] can trail the write. Every margin that
// compares versions with a clock is derived here, from three limits and [kv.MaxAhead].
package skew

import (
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// The limits.
const (
	// Timeout is the default deadline of an operation. A write can commit that long after it got its version.
	Timeout = 10 * time.Second
	// Backdate is how far a coordinator may backdate a version. One-round updates reuse the time of their
	// predecessor.
	Backdate = time.Second
	// ClaimAge is the oldest claim that a transaction writes under. Its versions stay below the claim's.
	ClaimAge = time.Second
)

// The margins.
const (
	// WriteLag is how far a new version can trail the clock of any node.
	WriteLag = Backdate + kv.MaxAhead
	// MinGrace is the lowest age at which a tombstone is purged. It exceeds WriteLag, so that the GC
	// threshold rejects only delayed writes.
	MinGrace = WriteLag + kv.MaxAhead
	// TombstoneStay is how long a new tombstone is certain to exist. A slower scan can miss that a key has changed.
	TombstoneStay = MinGrace - WriteLag
	// CommitLag is how much older than its commit a version can be, by the clock of a third node. A watch's
	// cursor trails by that much, and tombstones are kept that long unless a store is nearly full.
	CommitLag = Timeout + WriteLag + kv.MaxAhead
	// TxnLag is how far the version of a transaction's write can trail the start of its batch: the age of the
	// claim, plus the lag of the claim's own version, by the executor's clock. Watches and keyspace
	// notifications allow for it.
	TxnLag = ClaimAge + WriteLag + kv.MaxAhead
	// AnnounceEvery is how often a load that keeps exported versions announces that to watches. The
	// announcement must not be older than a backdated write, which CommitLag covers.
	AnnounceEvery = Backdate
)
