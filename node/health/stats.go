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

// Stats is a node's report about itself: the size of its data, its rebalance progress, and any faults.
type Stats struct {
	Keys   int64  `json:"keys"`             // number of live keys
	Bytes  int64  `json:"bytes"`            // total size of the live keys and their values
	Hints  int64  `json:"hints,omitempty"`  // number of hints held for other members
	To     uint64 `json:"to,omitempty"`     // the ring version for which the node last copied data
	Coming int64  `json:"coming,omitempty"` // partitions still to copy for version To
	Moved  int64  `json:"moved,omitempty"`  // bytes copied so far
	// Copying is the progress of copying the node's new or damaged partitions.
	Copying copying.Report `json:"copying,omitzero"`
	// Hindrance is the error that blocks the node's part of a rebalance, or "".
	Hindrance string `json:"hindrance,omitempty"`
	// TransferFull is true if Hindrance is a lack of space in the node's own store.
	TransferFull bool `json:"transfer_full,omitempty"`
	// Trouble explains why the node cannot use its store, or is "" if the store works.
	Trouble string `json:"trouble,omitempty"`
	// Lacks explains why the node is missing some of its data, or is "" if it has all of it.
	Lacks string `json:"lacks,omitempty"`
	// CatchingUp is true if the cause of Lacks is resolved, so that repair will restore the missing data.
	CatchingUp bool `json:"catching_up,omitempty"`
	// Full reports whether the node's store rejects new values.
	Full bool `json:"full,omitempty"`
	// Unwritable is true if the store has no space even for the node's own state.
	Unwritable bool `json:"unwritable,omitempty"`
	// Waits explains why the node is not serving requests, or is "" if it is serving.
	Waits string `json:"waits,omitempty"`
	// Stopping is true if the node is shutting down.
	Stopping bool `json:"stopping,omitempty"`
	// Former holds the storage IDs of members that recently left or were removed, as far as the node knows, or
	// is nil. It is a pointer so that Stats stays comparable.
	Former *[]uint64 `json:"former,omitempty"`
	// Stalls is how long the node's background tasks have made no progress. Every report has it.
	Stalls *Stalls `json:"stalls,omitempty"`
	// Clock is the node's clock offset, as measured by the node that collects the reports. It is nil if the
	// measurement failed.
	Clock *ClockOffset `json:"-"`
	// Future is how far the node's HLC timestamps are ahead of its clock. It is set only if the gap is unusual.
	Future time.Duration `json:"future,omitempty"`
	// Quarantine is set from the time that the node's store loses data until the node is a member again.
	Quarantine Quarantine `json:"quarantine,omitempty"`
	// Rollback is nil unless the node's store was once found to be an old copy.
	Rollback *witness.Report `json:"rollback,omitempty"`
	// Backfilling is true if the node has resumed on a rolled-back store, and must copy from all other replicas
	// before it serves.
	Backfilling bool `json:"backfilling,omitempty"`
	// Damage describes damaged files. It is nil if the node's store does not detect damage.
	Damage *Damage `json:"damage,omitempty"`
	// Unchecked is true if the node has lost hints, and has not completed an anti-entropy repair since.
	Unchecked bool `json:"unchecked,omitempty"`
	// Repair is the progress of the node's current round of anti-entropy repair, or zero.
	Repair progress.Estimate `json:"repair,omitzero"`
	// StoreFree and StoreSize are the store's free and total capacity in bytes, or 0 if unknown.
	StoreFree int64 `json:"store_free,omitempty"`
	StoreSize int64 `json:"store_size,omitempty"`
	// OmittedKeyIndex is the estimated size in bytes of a key index for which the store had no space, or 0.
	OmittedKeyIndex int64 `json:"omitted_key_index,omitempty"`
	// Tombstones counts the deleted and expired keys in the store.
	Tombstones int64 `json:"tombstones,omitempty"`
	// Evicted counts the keys evicted since the node started.
	Evicted int64 `json:"evicted,omitempty"`
	// Network describes the faults that the node has found in its seeds and links, or is nil.
	Network *netdiag.Report `json:"network,omitempty"`
	// Slow explains why the node counts as much slower than its peers, or is nil.
	Slow *slowness.Verdict `json:"slow,omitempty"`
	// Tasks lists the node's background tasks that keep failing. It is nil if none does.
	Tasks *taskreport.Report `json:"tasks,omitempty"`
	// DataFile is nil unless the node has skipped a file of initial data that the cluster may lack.
	DataFile *DataFile `json:"data_file,omitempty"`
	// DataLoad is nil unless the node serves no clients until initial data is loaded.
	DataLoad *DataLoad `json:"data_load,omitempty"`
	// InitialData is true if the node knows that the cluster has stored initial data, or may be about to.
	InitialData bool `json:"initial_data,omitempty"`
	Work
	Process
}

// Work holds a node's activity counters since it started, and the size of its store.
type Work struct {
	Requests   int64 `json:"requests,omitempty"`    // key operations requested by clients
	Micros     int64 `json:"micros,omitempty"`      // sum of their latencies, in microseconds
	Repaired   int64 `json:"repaired,omitempty"`    // entries that the node has repaired, on any replica
	StoreBytes int64 `json:"store_bytes,omitempty"` // memory or disk space used by the store
	StoreLimit int64 `json:"store_limit,omitempty"` // upper limit for StoreBytes, or 0 if unknown
}

// Change describes a rebalance in progress. To is its target ring version.
type Change struct {
	To         uint64
	WaitingFor []string // names of the nodes that the rebalance is waiting for
	// Reasons holds the errors that block nodes in WaitingFor, by name. It is nil if none has reported one.
	Reasons map[string]string
	// BytesToMove estimates the total bytes to copy, and BytesMoved how many have been copied. Both are derived
	// from the reports of the nodes that answered.
	BytesToMove, BytesMoved int64
}
