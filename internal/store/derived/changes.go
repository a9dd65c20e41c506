package derived

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// The code in changes*.go is the contract between a node and a store that can find its recent entries and its tombstones
// without reading the other entries.
//
// An answer is exact or it is [ErrNotCovered], after which the caller scans the partition. Clocks affect only how far
// back an index reaches.

// ErrNotCovered is returned if an index does not reach back far enough, is being built or is damaged. It can follow
// some visits. Those were correct, and skipped nothing.
var ErrNotCovered = errors.New("not covered by the index")

// DefaultReach is how far back an index reaches until [Index.SetReach] is called.
const DefaultReach = 4 * time.Hour

// Index finds entries by time. Its methods are safe for concurrent use. They follow the rules of [kv.Scanner]: an entry
// is valid only during its visit, returning false stops the call, and a write that is concurrent with the call may be
// missed. Unlike in a scan, the visit of an entry must be brief and must not call the store, because other reads of large
// values may be waiting for its memory. Their errors are those of a scan, and [ErrNotCovered].
type Index interface {
	// ScanSince visits, in key order, exactly those entries of [kv.ScanRange] whose Version.Time is at least since,
	// however and whenever they arrived. An empty end means the end of the partition. Expiry keeps an entry's
	// version, so it is not a change.
	ScanSince(ctx context.Context, partition int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error
	// ScanSinceOrVolatile is like ScanSince, but also visits the [Volatile] entries of any age.
	ScanSinceOrVolatile(ctx context.Context, partition int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error
	// CoveredSince returns the lowest since that ScanSince accepts at the moment, or false if there is none. It does
	// not wait for the disk. Single partitions may differ while the index is being built.
	CoveredSince() (since uint64, ok bool)
	// ScanTombstones visits a partition's tombstones whose [DeadSince] is less than before, ordered by that time and
	// then by key. An expired entry is one of them once [kv.Expirer] has replaced it. The cursor is empty at first.
	// If visit returns false, next is the cursor that repeats that entry. At the end, next is nil.
	ScanTombstones(ctx context.Context, partition int, cursor []byte, before int64, visit func(*kv.Entry) bool) (next []byte, err error)
	// SetReach sets how far back ScanSince should reach. The store covers less if the index takes too much space.
	SetReach(reach time.Duration)
}

// IndexSource is a store that offers its index directly.
type IndexSource interface{ ChangeIndex() Index }

// IndexOf returns the index of a store, or nil if it has none.
func IndexOf(store kv.Store) Index { return AbilitiesOf(store).Index }

// DeadSince returns when a tombstone's key was deleted or expired, in Unix milliseconds.
func DeadSince(tombstone *kv.Entry) int64 {
	return max(tombstone.Version.Wall().UnixMilli(), tombstone.Expires)
}

// Volatile reports whether what clients see of an entry can change without a new version: it expires, has expired,
// or is claimed by a transaction. Stores persist the result, so the definition is part of their format.
func Volatile(e *kv.Entry) bool { return e.Expires != 0 || claim.Is(e) }
