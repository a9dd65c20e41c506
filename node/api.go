package node

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Errors of a node, beside those of packages kv and peer.
var (
	// ErrNotReady is returned while the node has not joined a cluster, knows
	// no ring, or is shutting down. Nothing was applied.
	ErrNotReady = errors.New("node not ready")
	// ErrFilling is returned by Ready while the node does not hold yet what it is a
	// replica of. It runs operations, with the help of the others.
	ErrFilling = errors.New("this node is still receiving its data")
	// ErrBadCursor is returned for a listing cursor that no node gave out.
	ErrBadCursor = errors.New("bad cursor")
	// ErrSince is returned for a listing of what has changed since a time from before which
	// deletions may have been forgotten, or which is yet to come.
	ErrSince = errors.New("changes since that time are not available")
	// ErrBadNeed is returned for an operation that wants more replicas than its
	// key has. Nothing was applied.
	ErrBadNeed = kv.ErrBadNeed
	// ErrForeignStore is returned by New for a store that another node uses, or
	// has used.
	ErrForeignStore = errors.New("the store belongs to another node")
)

// Reply is what a node answers to an operation.
type Reply struct {
	kv.Result
	// Owner is the name of the node that owns the key; "" where no ring is
	// known.
	Owner string
}

// Record is one record of a bulk load.
type Record struct {
	Line        int64 // its number in the input, for reports
	Key, Value  []byte
	ContentType string
	Expires     int64 // as in kv.Entry
	Need        int   // as in kv.Op
	Create      bool  // leave the key alone where it has a value
	// Version is what a record to Create had when it was exported; it keeps that where it can. With
	// the zero Version it is stamped as any write.
	Version kv.Version
	// Store is set instead of Value for a large collection. It stores the record if cond is nil or
	// holds, and is valid until the next record is read.
	Store func(ctx context.Context, cond *kv.Condition) error
}

// ListRequest asks for a page of the cluster's live keys.
type ListRequest struct {
	Prefix []byte
	Cursor string // "" begins; otherwise what the last page gave
	From   int    // the partition to begin with
	// Since, in Unix milliseconds, asks for the entries that were written from then on, and not
	// for live ones alone: what is deleted or expired comes as a tombstone. 0 is all live ones.
	Since  int64
	Limit  int  // entries a page
	Bytes  int  // about how many bytes of keys and values a page has; 0 is 1 MiB, the most
	Values bool // whether the values are wanted
	// Retain asks the cluster to keep tombstones, so that a later listing can continue from this one.
	Retain bool
	// Previous is when that earlier listing began, if Since was set before it to catch delayed
	// writes. Tombstones that were purged before then do not cause ErrSince.
	Previous int64
	// Expiring adds to a listing with Since the keys that can change without a new version: those
	// that expire from then on, and those in use by a transaction. It transfers all keys in the range.
	Expiring bool

	// DB is a database number or AllDatabases.
	DB int
	// Start and End limit the keys to a range, End excluded. Empty means no limit.
	Start, End []byte
	Order      Order
	// Position is where a listing ByPosition starts if Cursor is empty.
	Position uint64

	internal bool // see Substrate.List
}

// Order is the order of a listing.
type Order = peer.ScanOrder

const (
	// ByPartition is the cheapest order.
	ByPartition = peer.ByPartition
	// ByKey sorts the keys of a database bytewise. Each page costs a seek in every partition.
	ByKey = peer.ByKey
	// ByPosition gives every key a position below 2^48, from which any node can continue. Keys that
	// share a position are adjacent. Each page costs a scan of the partitions that it touches.
	ByPosition = peer.ByHash
)

// Page is a page of a listing. An empty page need not be the last.
type Page struct {
	Entries  []Listed
	Cursor   string // asks for the next page
	Next     int    // the partition that the next page begins in
	Complete bool   // whether this page is the last
	Position uint64 // of the next page; see ByPosition
}

// Listed is one key of a listing. Value is nil where values were not asked
// for; Size is its length in bytes all the same.
type Listed struct {
	kv.Entry
	Size     int
	DB       int
	Position uint64 // see ByPosition
}

// ReplicaState is what one replica of a key holds.
type ReplicaState struct {
	Name  string
	HTTP  string
	Alive bool
	// State is live, deleted, expired, absent, or unknown where the replica
	// did not answer.
	State   string
	Version kv.Version
}

// Explanation says where a key lives.
type Explanation struct {
	Partition int
	Owner     string
	Replicas  []ReplicaState
	Ring      uint64
}

// MemberState is one node of the cluster, as the node asked sees it.
type MemberState struct {
	Name, HTTP, Peer, Gossip string
	Status                   string // alive, suspect, down, joining or leaving
	Weight                   int
	Zone                     string
	Partitions               int // that it owns
	Keys, Bytes              int64
	Version                  string // of its binary
	Trouble                  string // why it does without its store, "" where it does not
	Lacks                    string // why it does not hold all its copies, "" where it does
	Silent                   bool   // it has not answered: what it holds is not known
	// Eviction is the eviction policy, and Evicted counts the keys evicted since the node started.
	Eviction string
	Evicted  int64
	// These are as in health.Work.
	Requests, RequestMicros, Repaired int64
	StoreBytes, StoreLimit            int64
	Tombstones                        int64 // deleted and expired keys that still take space
	// Deprecated: Use Version, which has the same value.
	Software string
}

// Status is the state of the cluster, as the node asked sees it.
type Status struct {
	// State is the worst of Problems, OK where there are none. Problems come in that
	// order.
	State    health.State
	Problems []health.Problem

	Cluster string
	Ring    uint64
	Change  *health.Change // nil where none is under way
	// Settled says that every member has all its copies, and nobody is about to come or
	// go: another may be restarted.
	Settled bool
	// Hints is how many entries the nodes that answer keep in mind for members
	// that have missed them.
	Hints int64
	// LastRepair is when this node has last found all its partitions to be the
	// same as the other replicas'; zero where it has not yet.
	LastRepair time.Time
	// UnderReplicated is how many partitions lack a replica because a member does not do
	// its part, and Unserved how many cannot be read or written for that.
	UnderReplicated, Unserved int
	// Foreign is the identities of other clusters of which this node has met nodes
	// since it started, the latest few.
	Foreign []string
	Members []MemberState
}
