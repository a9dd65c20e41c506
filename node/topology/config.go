package topology

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

var (
	// ErrNoRing is returned while this node knows no ring.
	ErrNoRing = errors.New("no ring is known yet")
	// ErrRemoved is returned by [Keeper.Run] when this node's store is out of the ring for
	// good. Its entries count no more. The store must be emptied, and take a new identity.
	ErrRemoved = errors.New("this node was removed from the cluster")
	// ErrForsaken is returned by [Keeper.Run] of a node that holds nothing yet, and has met
	// no member of its cluster for long. There may be none any more, or only members that
	// were given up by force. With a new storage identity, the node can ask its seeds again.
	ErrForsaken = errors.New("no member of the cluster to join is reachable")
	// ErrSetBack is returned by [Keeper.Run] when the store has an older state than others
	// remember, for example after a backup was restored. Writes that it has acknowledged may
	// be missing, so the node must not take part. People have to decide whether its entries
	// are still needed.
	ErrSetBack = errors.New("this node's store was rolled back to an older state")
	// ErrMemberUp is returned by [Keeper.Forget] of a member that is up.
	ErrMemberUp = planner.ErrMemberUp
	// ErrNoMember is returned by [Keeper.Forget] of a name that no member has.
	ErrNoMember = planner.ErrNoMember
	// ErrTooFew is returned if a majority of the members is gone, or if too few replicas of a
	// partition would be left to find all writes.
	ErrTooFew = planner.ErrTooFew
	// ErrLastMember is returned if no member would be left.
	ErrLastMember = planner.ErrLastMember
	// ErrBusy is returned while another change of the ring is under way.
	ErrBusy = planner.ErrBusy
	// ErrBlocked is returned if a change would wait for a member that is down, or one under
	// way does.
	ErrBlocked = planner.ErrBlocked
)

// Pool is what a keeper needs of the gossip pool. It is safe for concurrent use.
type Pool interface {
	View() *membership.View
	Watch() (changed <-chan struct{}, stop func())
	Update(change func(*membership.NodeMeta)) error
	Joined() bool
	// Keep names the members of the cluster, some of them more than once. The pool may stop
	// looking for other nodes that are down.
	Keep(members []string)
}

// Asker asks another node a question, over the peer protocol. The node has the same name as
// in the pool. It is safe for concurrent use.
type Asker interface {
	Ask(ctx context.Context, node, question string, in, out any) error
}

// Data is what a keeper needs done to this node's entries. Its methods may be called at the
// same time.
type Data interface {
	// Empty removes all entries of the partitions from the store. No request for them is
	// admitted before it has returned nil.
	Empty(ctx context.Context, partitions []int) error

	// Compare does the tasks: it brings each partition up to what the sources hold. When it
	// returns nil, the result is durable, and requests that were admitted before the call
	// have ended. This node has a fence for the version already. There may be no tasks,
	// because this node is the only source that it needs. After an error it may be called
	// again with the same version and other tasks, and then goes on where it was.
	Compare(ctx context.Context, version uint64, tasks []Task) error

	// Clean removes entries of partitions that this node does not hold any more. Before that,
	// it gives every current replica what it lacks. It is called in the background, and again
	// after an error. It must end soon after ctx has, because the node may be about to hold
	// such a partition again. If s is Merging, it also reconciles the partitions that this node
	// holds with their other replicas.
	Clean(ctx context.Context, s *State, partitions []int) error
}

// Task is a partition to compare, and with whom.
type Task struct {
	Partition int
	Groups    []Group // in order of versions
	// Optional means that every acknowledged write reaches a majority of the new replicas even
	// without this task. A node whose store is full may skip it.
	Optional bool
}

// Group is the other replicas of a partition under one version.
type Group struct {
	Version uint64
	Need    int           // of Members, at least 1
	Members []ring.Member // this node not among them; those that are up come first
}

// Config says what a keeper is for.
type Config struct {
	Name string // of this node
	// Storage is the identity of this node's store. It is lost with the store, and not 0.
	Storage uint64
	// Founder says that this node may found a cluster. It does after a majority of its seeds
	// has been up, and in no cluster, for FoundingWait; see founding.go. Its store must be
	// empty.
	Founder      bool
	FoundingWait time.Duration
	// Expect is how many nodes, this one included, must be up and in no cluster before this node
	// founds one. 0 leaves that to the seeds.
	Expect int
	// Partitions is the number of partitions of the cluster. This node's store is made for
	// it. 0 means kv.DefaultPartitions.
	Partitions int
	// Replicas is the number of replicas in a cluster that this node founds. 0 means
	// DefaultReplicas.
	Replicas int
	// Cache says that this node's store may evict entries. All members of a cluster are alike
	// in that.
	Cache bool
	// ForgetAfter is how long a member may be down before it is forgotten by itself, if
	// enough others are up to take over its copies. 0 means for ever.
	ForgetAfter time.Duration
	// ReplaceAfter is how long a member may be down before a new node takes its place, if
	// nothing is lost by that. The new node waits until then. 0 means that nobody waits, and
	// nobody is replaced.
	ReplaceAfter time.Duration
	// Replace names members that are down. This node takes their places as soon as it joins.
	Replace []string
	// Stopping reports whether this node is shutting down. Dial connects to a peer address, to tell a process
	// that has exited from one that cannot be reached. Both may be nil.
	Stopping func() bool
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
	// Tick is how often a keeper retries unfinished work. 0 means 250 ms.
	//
	// Deprecated: Leave it zero.
	Tick time.Duration
}

// DefaultReplicas is the number of replicas of each partition, unless the founder says
// otherwise.
const DefaultReplicas = 3
