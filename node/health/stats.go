package health

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/node/internal/copying"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
	"github.com/thunderdb/thunderdb/node/internal/witness"
)

// Stats is what a node holds, and how far it is with fetching what a change of the
// ring brings it.
type Stats struct {
	Keys   int64  `json:"keys"`             // alive
	Bytes  int64  `json:"bytes"`            // of their keys and values
	Hints  int64  `json:"hints,omitempty"`  // that it keeps for others
	To     uint64 `json:"to,omitempty"`     // the ring version that it has last fetched for
	Coming int64  `json:"coming,omitempty"` // partitions that it has yet to fetch for it
	Moved  int64  `json:"moved,omitempty"`  // bytes that it has fetched
	// Copying is how much of its new or damaged partitions has arrived. It is zero for an earlier release.
	Copying copying.Report `json:"copying,omitzero"`
	// Hindrance is what keeps it from doing its part in a change of the ring.
	Hindrance string `json:"hindrance,omitempty"`
	// TransferFull says that the Hindrance is a lack of space in its own store.
	TransferFull bool `json:"transfer_full,omitempty"`
	// Trouble is why it does without its store; "" where it does not.
	Trouble string `json:"trouble,omitempty"`
	// Lacks is why it does not hold all that it is a replica of; "" where it does.
	Lacks string `json:"lacks,omitempty"`
	// CatchingUp says that the cause of Lacks has gone, so that repair ends it.
	CatchingUp bool `json:"catching_up,omitempty"`
	// Full says whether its store refuses new values. It is nil for an earlier release.
	Full *bool `json:"full,omitempty"`
	// Unwritable says that its store has no space even for the node's own state.
	Unwritable bool `json:"unwritable,omitempty"`
	// Waits is why it does not serve; "" where it does.
	Waits string `json:"waits,omitempty"`
	// Stopping says that it is shutting down.
	Stopping bool `json:"stopping,omitempty"`
	// Former holds the storage IDs of the latest members that it knows to have left or been removed, or is nil.
	// It is a pointer so that Stats stays comparable.
	Former *[]uint64 `json:"former,omitempty"`
	// Stalls is nil for an earlier release.
	Stalls *Stalls `json:"stalls,omitempty"`
	// Clock is measured by the node that collects the reports. It is nil if that has failed.
	Clock *ClockOffset `json:"-"`
	// Future is how far its timestamps are ahead of its clock, if that is unusual.
	Future time.Duration `json:"future,omitempty"`
	// Quarantine is set from when its store lost data until it is a member again.
	Quarantine Quarantine `json:"quarantine,omitempty"`
	// Rollback is nil unless its store was once found to be an old copy.
	Rollback *witness.Report `json:"rollback,omitempty"`
	// Backfilling says that it has resumed on a rolled-back store, and needs all other replicas before it serves.
	Backfilling bool `json:"backfilling,omitempty"`
	// Damage is nil if its store detects no damage.
	Damage *Damage `json:"damage,omitempty"`
	// Unchecked says that hints are lost which this node kept, and that it has not
	// compared its copies with the others' since.
	Unchecked bool `json:"unchecked,omitempty"`
	// Repair is the progress of its current round of anti-entropy repair, or zero.
	Repair progress.Estimate `json:"repair,omitzero"`
	// StoreFree and StoreSize are the store's free and total capacity in bytes, or 0 if unknown.
	StoreFree int64 `json:"store_free,omitempty"`
	StoreSize int64 `json:"store_size,omitempty"`
	// Tombstones counts the deleted and expired keys in the store.
	Tombstones int64 `json:"tombstones,omitempty"`
	// Evicted counts the keys evicted since the node started.
	Evicted int64 `json:"evicted,omitempty"`
	// Network is what it has found wrong with its seeds and links, or nil.
	Network *netdiag.Report `json:"network,omitempty"`
	// Slow is why other members do its work, or nil.
	Slow *slowness.Verdict `json:"slow,omitempty"`
	// Tasks lists its background tasks that keep failing. It is nil if none does, and for an earlier release.
	Tasks *taskreport.Report `json:"tasks,omitempty"`
	Work
	Process
}

// Work is what a node has done since it began, and how much its store takes.
type Work struct {
	Requests   int64 `json:"requests,omitempty"`    // operations on keys that clients have asked it for
	Micros     int64 `json:"micros,omitempty"`      // that these took, each counted in full
	Repaired   int64 `json:"repaired,omitempty"`    // entries that it has mended, here or elsewhere
	StoreBytes int64 `json:"store_bytes,omitempty"` // of memory or disk
	StoreLimit int64 `json:"store_limit,omitempty"` // up to which these can grow, 0 where that is not known
}

// Change is a change of the ring that is under way.
type Change struct {
	To         uint64
	WaitingFor []string // names of the nodes that it waits for
	// Reasons is, by name, what keeps some of these from going on; nil where none
	// has said so.
	Reasons map[string]string
	// BytesToMove is about how much the nodes that answer fetch for it in all, and
	// BytesMoved how much of it they have.
	BytesToMove, BytesMoved int64
}
