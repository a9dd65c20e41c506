package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/keycount"
	"github.com/thunderdb/thunderdb/node/internal/listing"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file is the API for operations on many keys. Packages under internal implement them.

// AllDatabases selects every database in place of a database number.
const AllDatabases = namespace.All

type (
	// ListRequest asks for a page of the cluster's live keys.
	ListRequest = listing.ListRequest
	// Page is a page of a listing.
	Page = listing.Page
	// Listed is one key of a listing.
	Listed = listing.Listed
	// RangePage is a page of [Substrate.ScanRange].
	RangePage = listing.RangePage
	// RangeEntry is one of its entries.
	RangeEntry = listing.RangeEntry
	// KeyCount is the size of a database.
	KeyCount = keycount.KeyCount
)

// Order is the order of a listing.
type Order = peer.ScanOrder

const (
	// ByPartition is the cheapest order.
	ByPartition = peer.ByPartition
	// ByKey sorts the keys of a database bytewise. Except on the disk store, each page visits every partition.
	ByKey = peer.ByKey
	// ByKeyDescending is the reverse of ByKey. Except on the disk store, each page also reads all selected keys of a few
	// partitions.
	ByKeyDescending = peer.ByKeyDescending
	// ByPosition gives every key a position below 2^48, from which any node can continue. Keys that
	// share a position are adjacent. Each page costs a scan of the partitions that it touches.
	ByPosition = peer.ByHash
)

// List returns a page of the cluster's live keys. Its errors are ErrBadCursor, ErrSince, kv.ErrNoScan,
// ErrNotReady, and peer.ErrUnavailable if too few replicas answer: it never omits keys silently.
func (n *Node) List(ctx context.Context, req ListRequest) (Page, error) {
	return n.lister.List(ctx, req)
}

// Snapshot calls visit for each live entry of database 0 in the partitions that this node replicates,
// until it returns false. The entry is valid only during the call.
func (n *Node) Snapshot(ctx context.Context, visit func(*kv.Entry) bool) error {
	return n.lister.Snapshot(ctx, visit)
}

// Count returns the size of each database, from counters that the replicas maintain. Its errors
// are those of List and ErrCounting.
func (n *Node) Count(ctx context.Context) ([]KeyCount, error) {
	count := func() ([]KeyCount, error) { return n.counter.Count(ctx) }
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
