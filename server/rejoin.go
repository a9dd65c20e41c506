package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// next returns what a node goes on with whose instance has ended with an error, nil and that
// error where it does not. It listens at the same addresses.
func (i *instance) next(ctx context.Context, err error) (*start, error) {
	var next start
	switch {
	case errors.Is(err, node.ErrLostStore):
		next = i.afterLoss()
		i.Logger.Warn("the store has lost what it held: this node goes on as another member, over what the store has",
			"name", i.Name, "store", i.Store.shown(), "empties", next.empties, "founds", next.founds())
		return &next, nil
	case errors.Is(err, node.ErrRemoved):
		i.Logger.Warn("the cluster has gone on without this node's store: it is emptied, and the node joins anew",
			"name", i.Name, "store", i.Store.shown(), "error", err)
		next = i.rejoin()
	case errors.Is(err, node.ErrForsaken):
		i.Logger.Warn("no member answers of the cluster that this node was to join, or those were given up by force: it asks "+i.setting("Cluster.Join")+" anew",
			"name", i.Name)
		next = i.again()
		next.rejoins = "" // as if it had never heard of that cluster
	default:
		return nil, err
	}
	return &next, i.empty(ctx)
}

// portPatience is how long a node that goes on waits for its ports, which were free for a moment:
// others may have taken one.
const portPatience = 30 * time.Second

// nextInstance is newInstance for what next has returned.
func nextInstance(ctx context.Context, from start) (*instance, error) {
	ctx, cancel := context.WithTimeout(ctx, portPatience)
	defer cancel()
	for told := false; ; told = true {
		i, err := newInstance(from)
		if !errors.Is(err, syscall.EADDRINUSE) {
			return i, err
		}
		if !told {
			from.Logger.Warn("waiting for a port of this node that somebody has taken", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// again returns what the instance began with, at the addresses that it has.
func (i *instance) again() start {
	next := i.start
	next.empties = false
	next.Listen.HTTP = atPort(next.Listen.HTTP, i.http.Addr().String())
	next.Listen.Peer = atPort(next.Listen.Peer, i.peer.Addr().String())
	if i.redis != nil {
		next.Listen.Redis = atPort(next.Listen.Redis, i.redis.Addr().String())
	}
	next.Listen.Gossip = atPort(next.Listen.Gossip, i.pool.Addr())
	return next
}

// rejoin returns what a node begins with that joins its cluster anew: as another member,
// and never as a founder. What it held the other members have long handed on without it,
// and have since replaced or deleted.
func (i *instance) rejoin() start {
	next := i.again()
	if r := i.node.Ring(); r != nil {
		next.rejoins = r.Cluster()
	}
	next.Cluster.Replace = nil // it comes back to a place of its own
	// The store, which knew them, is empty.
	next.Cluster.Join = slices.Clone(next.Cluster.Join)
	for _, n := range i.pool.View().Nodes() {
		if n.Name != i.Name && n.Gossip != "" && !slices.Contains(next.Cluster.Join, n.Gossip) {
			next.Cluster.Join = append(next.Cluster.Join, n.Gossip)
		}
	}
	return next
}

// afterLoss returns what a node goes on with whose store has lost what it held. In a
// cluster of others it joins anew, over a store that is emptied: they have what is lost,
// and what is left may be older. Alone it is a fresh node over what is left, for nobody
// else has any of it.
func (i *instance) afterLoss() start {
	r := i.node.Ring()
	if r != nil && (len(r.Members()) > 1 || i.node.Upkeep().Changing) {
		next := i.rejoin()
		next.empties = true
		return next
	}
	next := i.again()
	if r != nil {
		next.rejoins = ""
	}
	return next
}

// empty removes all that a node keeps.
func (i *instance) empty(ctx context.Context) error {
	partitions := 0
	if r := i.node.Ring(); r != nil {
		partitions = r.Partitions()
	}
	if err := node.Reset(ctx, i.store, i.Name, partitions); err != nil {
		return i.Store.fault(fmt.Errorf("empty the store: %w", err), i.setting)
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
