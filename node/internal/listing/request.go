package listing

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// These errors are documented in package node.
var (
	ErrBadCursor = errors.New("bad cursor")
	ErrSince     = errors.New("changes since that time are not available")
)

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

	// DB is a database number or namespace.All.
	DB int
	// Start and End limit the keys to a range, End excluded. Empty means no limit.
	Start, End []byte
	// Order is the order in which keys are listed. The zero value is peer.ByPartition.
	Order peer.ScanOrder
	// Position is where a listing peer.ByHash starts if Cursor is empty.
	Position uint64
	// AllNames tells node.Node.Atomic that the builder lists any number of pages, and uses only the names of their keys.
	AllNames bool
	// Rewind, unless it is nil, is called after each scan, with the span of that. The entries that it returns replace
	// the scanned ones. The order must not be peer.ByHash.
	Rewind func(context.Context, Span) Past
}

// Page is a page of a listing. An empty page need not be the last.
type Page struct {
	Entries  []Listed
	Cursor   string // the ListRequest.Cursor for the next page
	Next     int    // the first partition of the next page
	Complete bool   // whether this page is the last
	Position uint64 // the position at which the next page starts; see peer.ByHash
	// Active says that a transaction has claimed one of the scanned keys, or that one may have been written during the call.
	Active bool
	// Truncated says that ListRequest.Rewind knows nothing about the keys from Cursor on.
	Truncated bool
}

// Listed is one key of a listing. Size is the length of its value, even if values were not requested.
type Listed struct {
	kv.Entry
	Size     int
	DB       int
	Position uint64 // see peer.ByHash
}

// listing is a ListRequest in the form that the members are asked for.
type listing struct {
	ListRequest
	ranges   kv.Ranges // of stored keys
	raw      bool      // keys are listed as they are stored; see RawKeys
	activity *activity // may be nil
	// agreement is nil except in ScanRange.
	agreement *agreement
}

// shows reports whether an entry is listed. It turns one that is not live into a tombstone.
func (l *listing) shows(e *peer.ScanEntry, now int64) bool {
	if l.onlyVolatile() {
		return e.Live(now) && derived.Volatile(&e.Entry)
	}
	if l.Expiring && e.Version.Time < kv.Reading(l.Since) && e.Expires < l.Since && !claim.Is(&e.Entry) {
		return false
	}
	if e.Live(now) {
		return true
	}
	e.Entry = kv.Entry{Key: e.Key, Version: e.Version, Deleted: true}
	e.Size = 0
	return l.Since != 0
}

// storedRanges returns the stored keys that a request selects. internal allows namespace.Internal as a database.
func storedRanges(req *ListRequest, internal bool) (kv.Ranges, error) {
	first, end, err := namespace.Select(req.DB)
	if internal && req.DB == int(namespace.Internal) {
		first = namespace.Internal
		end = namespace.Internal + 1
		err = nil
	}
	keys := kv.PrefixRange(req.Prefix).Intersect(kv.Range{Start: req.Start, End: req.End})
	return namespace.StoredRanges(first, end, keys), err
}

// listed converts an entry to its client's view.
func (l *listing) listed(e *peer.ScanEntry) Listed {
	key := l.Order.Key(e.Key)
	var db namespace.ID
	if !l.raw {
		db, key = namespace.Split(key)
	}
	out := Listed{Entry: e.Entry, Size: e.Size, DB: int(db), Position: place{e.Partition, e.Key}.position(l.Order)}
	out.Key = key
	claim.Unwrap(&out.Entry)
	return out
}
