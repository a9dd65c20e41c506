package server

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
)

// next returns what a node goes on with whose instance has ended with an error, nil and that
// error where it does not. It listens at the same addresses.
func (i *instance) next(ctx context.Context, err error) (*start, error) {
	if errors.Is(err, errReannounce) {
		return i.reannounce(), nil
	}
	if errors.Is(err, membership.ErrDuplicateName) && i.mayRename() {
		return i.rename(ctx)
	}
	next := i.rejoin()
	switch {
	case errors.Is(err, node.ErrRemoved):
		// A majority has confirmed a settled ring without this store, so the data is with them.
		i.Logger.Warn("this node was removed from the cluster: emptying its store and rejoining", "name", i.Name, "store", i.Store.shown())
		return &next, i.empty(ctx)
	case errors.Is(err, node.ErrLostStore), errors.Is(err, node.ErrSetBack):
		i.Logger.Warn("the store has lost data: restarting the node and keeping the remaining keys",
			"name", i.Name, "store", i.Store.shown(), "error", err)
	case errors.Is(err, node.ErrResume):
		i.Logger.Warn("recovering: restarting the node with the remaining keys", "name", i.Name)
	case errors.Is(err, node.ErrForsaken):
		i.Logger.Warn("the members of the cluster to join are unreachable or were force-removed: retrying "+i.setting("Cluster.Join"),
			"name", i.Name)
		next = i.afterLostCluster()
	default:
		return nil, err
	}
	next.handoff = i.node.Handoff(err)
	return &next, nil
}

// openStore opens the store and applies the previous instance's handoff, if any. It retries that
// until ctx ends, because the handoff may hold the only copy of the node's ring state.
func (i *instance) openStore(ctx context.Context) (err error) {
	if i.inherited != nil {
		i.store = i.inherited
		i.inherited = nil
		return nil
	}
	backoff := sleep.Backoff{First: time.Second, Max: 10 * time.Second}
	for range backoff.Attempts(ctx) {
		i.store, err = i.openOrSetAside(ctx)
		if i.handoff == nil || errors.Is(err, errOnlyCopy) {
			return err
		}
		if err == nil {
			if err = i.handoff(ctx, i.store); err == nil {
				i.handoff = nil
				return nil
			}
			err = errors.Join(err, i.store.Close())
			i.store = nil
		}
		i.Logger.Error("cannot reopen the store; retrying", "error", err)
	}
	return err
}

// portPatience is how long a node that goes on waits for its ports, which were free for a moment:
// others may have taken one.
const portPatience = 30 * time.Second

// nextInstance is newInstance for what next has returned.
func nextInstance(ctx context.Context, from start) (_ *instance, err error) {
	ctx, cancel := context.WithTimeout(ctx, portPatience)
	defer cancel()
	defer func() {
		if err != nil && from.inherited != nil {
			err = errors.Join(err, from.inherited.Close())
		}
	}()
	for told := false; ; told = true {
		i, err := newInstance(from)
		if !oserr.AddressInUse(err) {
			return i, err
		}
		if !told {
			from.Logger.Warn("a listen port is in use by another process; waiting for it", "error", err)
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return nil, err
		}
	}
}

// again returns what the instance began with, at the addresses that it has.
func (i *instance) again() start {
	next := i.start
	next.restarted = true
	next.Listen.HTTP = atPort(next.Listen.HTTP, i.http.Addr().String())
	next.Listen.Peer = atPort(next.Listen.Peer, i.peer.Addr().String())
	if i.redis != nil {
		next.Listen.Redis = atPort(next.Listen.Redis, i.redis.Addr().String())
	}
	if i.sentinel != nil {
		next.Listen.Sentinel = atPort(next.Listen.Sentinel, i.sentinel.Addr().String())
	}
	next.Listen.Gossip = atPort(next.Listen.Gossip, i.pool.ListenAddr())
	return next
}

// rejoin returns the settings for rejoining the same cluster, without bootstrapping.
func (i *instance) rejoin() start {
	next := i.again()
	if r := i.node.Ring(); r != nil {
		next.rejoins = r.Cluster()
	}
	next.Cluster.Replace = nil // it comes back to a place of its own
	// The store may have lost the peers' addresses.
	next.Cluster.Join = i.knownSeeds()
	return next
}

// knownSeeds returns the node's seeds, and the gossip addresses of all other nodes that it knows.
func (i *instance) knownSeeds() []string {
	seeds := slices.Clone(i.Cluster.Join)
	for _, n := range i.pool.View().Nodes() {
		if n.Name != i.Name && n.Gossip != "" && !slices.Contains(seeds, n.Gossip) {
			seeds = append(seeds, n.Gossip)
		}
	}
	return seeds
}

// empty removes all that a node keeps.
func (i *instance) empty(ctx context.Context) error {
	partitions := 0
	if r := i.node.Ring(); r != nil {
		partitions = r.Partitions()
	}
	if err := node.Reset(ctx, i.store, i.Name, partitions); err != nil {
		return i.Store.fault(err, i.setting)
	}
	return nil
}

// atPort returns addr with the port that was found for it, where it asks for
// any.
func atPort(addr, found string) string {
	host, port, err := splitPort(addr)
	_, at, foundErr := splitPort(found)
	if err != nil || foundErr != nil || port != 0 {
		return addr
	}
	return net.JoinHostPort(host, strconv.Itoa(at))
}
