package node

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/keyspace"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file is the API for operations on many keys. Packages under internal implement them.

// AllDatabases selects every database in place of a database number.
const AllDatabases = namespace.All

// ListRequest asks for a page of the cluster's live keys.
type ListRequest struct {
	Prefix []byte // list only keys with this prefix; empty means all keys
	Cursor string // from the previous page, or "" for the first
	From   int    // the partition to start at
	// Since, in Unix milliseconds, selects the entries written from then on, and returns deleted and
	// expired keys as tombstones. 0 selects all live keys.
	Since  int64
	Limit  int  // entries per page
	Bytes  int  // approximate size of a page's keys and values; 0 means the maximum, 1 MiB
	Values bool // include the values
	// Retain asks the cluster to keep tombstones, so that a later listing can return the changes since this
	// one. On pages after the first, it extends the retention of the tombstones written since Previous, if that
	// is set.
	Retain bool
	// Previous is the start time of the listing that this one continues. It is needed if Since was set to an
	// earlier time in order to catch delayed writes. Tombstones that were purged before Previous do not cause
	// ErrSince.
	Previous int64
	// Expiring extends a listing that has Since set with the keys that can change without getting a new
	// version: those that expire from Since on, and those in use by a transaction. If Since is math.MaxInt64,
	// only the live keys among them are listed.
	Expiring bool

	// DB is a database number or AllDatabases.
	DB int
	// Start and End limit the keys to a range, End excluded. Empty means no limit.
	Start, End []byte
	// Order is the order in which keys are listed. The zero value is ByPartition.
	Order Order
	// Position is where a listing ByPosition starts if Cursor is empty.
	Position uint64
}

// Page is a page of a listing. An empty page need not be the last.
type Page struct {
	Entries  []Listed
	Cursor   string // the ListRequest.Cursor for the next page
	Next     int    // the first partition of the next page
	Complete bool   // whether this page is the last
	Position uint64 // the position at which the next page starts; see ByPosition
}

// Listed is one key of a listing. Size is the length of its value, even if values were not requested.
type Listed struct {
	kv.Entry
	Size     int
	DB       int
	Position uint64 // see ByPosition
}

// Order is the order of a listing.
type Order = peer.ScanOrder

const (
	// ByPartition is the cheapest order.
	ByPartition = peer.ByPartition
	// ByKey sorts the keys of a database bytewise. Except on the disk store, each page visits every partition.
	ByKey = peer.ByKey
	// ByPosition gives every key a position below 2^48, from which any node can continue. Keys that
	// share a position are adjacent. Each page costs a scan of the partitions that it touches.
	ByPosition = peer.ByHash
)

// List returns a page of the cluster's live keys. Its errors are ErrBadCursor, ErrSince, kv.ErrNoScan,
// ErrNotReady, and peer.ErrUnavailable if too few replicas answer: it never omits keys silently.
func (n *Node) List(ctx context.Context, req ListRequest) (Page, error) {
	return pageOf(n.lister.List(ctx, keyspace.ListRequest(req)))
}

func pageOf(p keyspace.Page, err error) (Page, error) {
	page := Page{Entries: slices.Grow([]Listed(nil), len(p.Entries)), Cursor: p.Cursor, Next: p.Next, Complete: p.Complete, Position: p.Position}
	for _, e := range p.Entries {
		page.Entries = append(page.Entries, Listed(e))
	}
	return page, err
}

// Snapshot calls visit for each live entry of database 0 in the partitions that this node replicates,
// until it returns false. The entry is valid only during the call.
func (n *Node) Snapshot(ctx context.Context, visit func(*kv.Entry) bool) error {
	return n.lister.Snapshot(ctx, visit)
}

// KeyCount is the size of a database.
type KeyCount struct {
	Keys     int64
	Expiring int64 // keys with a TTL
	// Agreed means that in every partition, a majority of the replicas counted the same keys.
	// Otherwise writes or repairs are in progress, and the counts are estimates.
	Agreed bool
}

// Count returns the size of each database, from counters that the replicas maintain. Its errors
// are those of List and ErrCounting, and it is unavailable during an upgrade from release 0.2.0.
func (n *Node) Count(ctx context.Context) ([]KeyCount, error) {
	count := func() (counts []KeyCount, err error) {
		sizes, err := n.counter.Count(ctx)
		for _, size := range sizes {
			counts = append(counts, KeyCount(size))
		}
		return counts, err
	}
	if n.layer == nil {
		return count()
	}
	return n.layer.CorrectCounts(ctx, count)
}

// Flush deletes all keys of a database, or of AllDatabases, in a time that does not depend on their
// number. It deletes every write acknowledged before the call, and none that starts after it.
// Afterwards, listings of the changes since an earlier time fail with ErrSince.
//
// It needs a quorum of every partition. As with any write, the outcome is unknown after
// peer.ErrUnavailable without peer.ErrNotSent, or after ctx's error.
func (n *Node) Flush(ctx context.Context, db int) error { return n.flusher.Flush(ctx, db) }
