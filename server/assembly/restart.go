package assembly

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
)

// ErrReannounce stops a process whose node has to announce another name or address.
var ErrReannounce = errors.New("the node's name or address has changed")

// ErrTemporary stops a process whose store would outlive the cluster that it is about to join.
var ErrTemporary = errors.New("the cluster is temporary, but this node's store is not")

// Exit is what a node knows when its process has stopped.
type Exit struct {
	// Err is the result of [Process.Run].
	Err error
	// Requested says that the node was asked to shut down.
	Requested bool
	// MayRename says that the node's name comes neither from the user nor from its store.
	MayRename bool

	// Cluster is the ID of the cluster whose ring the node knows, or empty.
	Cluster string
	// Unused says that the node has found neither keys nor a ring in its store.
	Unused bool
	// Known holds the gossip addresses of the other nodes that the node knows.
	Known []string
}

// StoreAction is what happens to the store between two processes of a node.
type StoreAction int

const (
	// KeepStore passes the open store to the next process.
	KeepStore StoreAction = iota
	// ReopenStore closes and reopens the store, and applies a [Handoff]. The entries stay, except in a cache.
	ReopenStore
	// EmptyStore deletes all entries and gives the store a new storage ID.
	EmptyStore
	// UseMemory deletes the store, which is unused, and continues with the memory store.
	UseMemory
)

// Restart says how a node continues in a new process.
type Restart struct {
	Store StoreAction
	// Join is Config.Join of the new process.
	Join Join
	// Rename says that the node must choose another name.
	Rename bool
	// Warning explains the restart in the log. It is empty if nothing is wrong with the node's data or cluster.
	Warning string
}

// Decide returns how a node continues after a process that had the given Join has stopped. It returns nil if the node
// stops, and then the error that the node stops with, if any.
func Decide(join Join, exit Exit) (*Restart, error) {
	is := func(reason error) bool { return errors.Is(exit.Err, reason) }
	switch {
	case exit.Requested && (is(ErrReannounce) || is(ErrTemporary)):
		return nil, nil
	case exit.Requested:
		return nil, exit.Err
	case is(ErrReannounce):
		return &Restart{Store: KeepStore, Join: join}, nil
	case is(membership.ErrDuplicateName) && exit.MayRename && exit.Unused:
		return &Restart{Store: EmptyStore, Join: join, Rename: true}, nil
	case is(ErrTemporary) && exit.Unused:
		return &Restart{Store: UseMemory, Join: join}, nil
	case is(node.ErrRemoved):
		// A majority has confirmed a settled ring without this store, so the other nodes have the data.
		const warning = "this node was removed from the cluster: emptying its store and rejoining"
		return &Restart{Store: EmptyStore, Join: sameCluster(join, exit), Warning: warning}, nil
	case is(node.ErrLostStore), is(node.ErrSetBack):
		const warning = "the store has lost data: restarting the node and keeping the remaining keys"
		return &Restart{Store: ReopenStore, Join: sameCluster(join, exit), Warning: warning}, nil
	case is(node.ErrResume):
		const warning = "recovering: restarting the node with the remaining keys"
		return &Restart{Store: ReopenStore, Join: sameCluster(join, exit), Warning: warning}, nil
	case is(node.ErrForsaken):
		const warning = "the members of the cluster to join are unreachable or were force-removed: retrying the seeds"
		join.Cluster = "" // The next pool still waits for those members before the node creates a cluster.
		return &Restart{Store: ReopenStore, Join: join, Warning: warning}, nil
	}
	return nil, exit.Err
}

// sameCluster returns the Join of a node that returns to its cluster as a new member.
func sameCluster(join Join, exit Exit) Join {
	if exit.Cluster != "" {
		join.Cluster = exit.Cluster
	}
	join.Replace = nil                               // The node has replaced those members already.
	join.Seeds = addSeeds(join.Seeds, exit.Known...) // The store may have lost these addresses.
	return join
}

// addSeeds returns a copy of seeds with the addresses that it lacks.
func addSeeds(seeds []string, addrs ...string) []string {
	seeds = slices.Clone(seeds)
	for _, addr := range addrs {
		if !slices.Contains(seeds, addr) {
			seeds = append(seeds, addr)
		}
	}
	return seeds
}

// Exit returns the input of [Decide], given the result of [Process.Run]. The caller sets Requested and MayRename.
func (p *Process) Exit(err error) Exit {
	view := p.pool.View()
	exit := Exit{Err: err}
	if r := p.Node.Ring(); r != nil {
		exit.Cluster = r.Cluster()
	} else if errors.Is(err, membership.ErrDuplicateName) || errors.Is(err, ErrTemporary) {
		// Counting may wait for the store, and no other reason needs it.
		exit.Unused = p.hasNoKeys()
	}
	for _, n := range view.Nodes() {
		if n.Name != p.Node.Name() && n.Gossip != "" {
			exit.Known = append(exit.Known, n.Gossip)
		}
	}
	return exit
}

// JoinWasCancelled reports whether the node is out of the cluster although nobody has asked it to leave.
func (p *Process) JoinWasCancelled() bool {
	select {
	case <-p.Node.Left():
		self, _ := p.pool.View().Find(p.Node.Name())
		return !self.Leaving
	default:
		return false
	}
}

// A Handoff prepares a reopened store for the next process. It may hold the only copy of the node's ring state, so call
// it again until it succeeds.
type Handoff func(context.Context, kv.Store) error

// PrepareRestart does what a restart needs before the store is closed. cause is the result of [Process.Run], and name is
// the node's name in the next process. The Handoff is nil unless the action is ReopenStore.
func (p *Process) PrepareRestart(ctx context.Context, restart *Restart, cause error, name string) (Handoff, error) {
	switch restart.Store {
	case KeepStore, UseMemory:
	case ReopenStore:
		return p.Node.Handoff(cause), nil
	case EmptyStore:
		partitions := p.cfg.Node.Ring.Partitions
		if r := p.Node.Ring(); r != nil {
			partitions = r.Partitions()
		}
		return nil, node.Reset(ctx, p.store, name, partitions)
	}
	return nil, nil
}
