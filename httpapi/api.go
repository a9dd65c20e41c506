package httpapi

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service"
)

// Node is the cluster node that a Server exposes. Its methods must be safe for concurrent use, even before the
// node is ready. The errors named below may be wrapped, so match them with errors.Is.
type Node interface {
	service.Node

	// Load starts a bulk load, which is aborted if ctx is done. It calls report for every added record that could
	// not be stored. report may block and may run on any goroutine, but is never called after the load's Close
	// has returned.
	Load(ctx context.Context, report func(node.Failure)) Load
	// Snapshot calls visit once for each live entry on this node, until visit returns false. The entry is valid
	// only during the call.
	Snapshot(ctx context.Context, visit func(*kv.Entry) bool) error

	// Status returns this node's view of the cluster. It works even before the node has joined one.
	Status(ctx context.Context) (node.Status, error)
	// Explain asks every replica of a key which version it holds. It succeeds even if some do not respond.
	Explain(ctx context.Context, key []byte) (node.Explanation, error)
	// Ring returns the ring used to route requests, or nil if none is known yet.
	Ring() *ring.Ring
	// NextRing returns the target ring of the rebalance in progress, or nil if there is none.
	NextRing() *ring.Ring
	// Serves returns nil if the node accepts operations, or an error that says why it does not.
	Serves() error
	// Ready returns nil if the node accepts operations and has its share of the data, or an error that says what
	// is missing.
	Ready() error
	// Reaches returns an error unless enough members are reachable to read and write at least some keys at the
	// default consistency level.
	Reaches() error
	// Started returns nil once the node has joined and received its data, even if other members or its own store
	// fail later. Until then, the error says what the node is waiting for.
	Started() error
	// Name returns the name of this node.
	Name() string
	// HTTPAddr returns the address of a member's HTTP listener, or "" if it is unknown.
	HTTPAddr(member string) string

	// Leave decommissions this node: it transfers its data to the other members and leaves the cluster. Leave
	// returns as soon as that has started, and does nothing if the node is already leaving. It fails with
	// node.ErrLastMember, node.ErrTooFew, node.ErrBusy, node.ErrBlocked or node.ErrNotReady.
	Leave(ctx context.Context, opts node.ChangeOptions) error
	// Forget removes a member that is down, and returns once the cluster has agreed on the removal. With force,
	// it proceeds even if a majority of the members is down. It fails with node.ErrMemberUp, node.ErrNoMember,
	// node.ErrTooFew, node.ErrLastMember, node.ErrBusy or node.ErrNotReady.
	Forget(ctx context.Context, name string, force bool, opts node.ChangeOptions) error
	// SetReplicas sets the replication factor, from 1 to node.MaxReplicas, and returns once the cluster has
	// agreed on the change. PlanReplicas previews the change without making it. They fail with node.ErrTooFew,
	// node.ErrBusy, node.ErrBlocked or node.ErrNotReady.
	SetReplicas(ctx context.Context, replicas int, opts node.ChangeOptions) error
	PlanReplicas(ctx context.Context, replicas int) (node.ReplicasPlan, error)

	// [node.Node] documents the remaining methods.

	CancelRebalance(ctx context.Context) (effects []string, err error)
	PlanLayout(ctx context.Context, layout ring.Layout) (node.LayoutPlan, error)
	SetLayout(ctx context.Context, layout ring.Layout, opts node.ChangeOptions) error
	Preview(ctx context.Context, change topology.Intent) (node.Forecast, error)
	Recover(ctx context.Context, force bool) error
}

// Load is a bulk load in progress. All methods except Close are safe for concurrent use.
type Load interface {
	// Add queues a copy of a record, and blocks while the queue is full. An error means that the whole load has
	// failed. Failures of single records go to the report function passed to Node.Load.
	Add(rec node.Record) error
	// Stored, Failed and Existing count the records completed so far. Existing counts the create-only records
	// that were skipped because their key already had a value.
	Stored() int64
	Failed() int64
	Existing() int64
	// Close waits until every added record has been processed and every failure reported. An error means that the
	// outcome of some records is unknown.
	Close() error
}
