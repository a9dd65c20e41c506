package server

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/server/assembly"
)

// This file carries out the result of assembly.Decide: it passes the store, the name and the listen addresses from one
// instance to the next.

// predecessor is what an instance leaves to the next one.
type predecessor struct {
	// store is set if the store has stayed open. The next instance closes it.
	store nodeStore
	// handoff is set if the store needs it after it has been reopened.
	handoff assembly.Handoff
	// others holds the gossip addresses of the nodes that were known at the last reannouncement.
	others []netip.AddrPort
}

// restart returns the settings of the next instance, given the result of open or run. If the node stops instead, it
// returns nil and the node's error.
func (i *instance) restart(ctx context.Context, cause error) (*start, error) {
	if isOut := cause == nil && ctx.Err() == nil; isOut {
		i.unmarkSharedStore()
		if reason, idles := i.reasonToIdle(); idles {
			return nil, i.stayIdle(ctx, reason)
		}
	}
	if errors.Is(cause, errIdleStore) && i.createsDir {
		return nil, errors.Join(cause, i.deleteUnusedStore())
	}
	decision, err := i.decide(ctx, cause)
	if decision == nil {
		return nil, err
	}
	next := i.sameAddresses()
	next.join = decision.Join
	next.previous = &predecessor{}
	if i.previous != nil {
		next.previous.others = i.previous.others
	}
	if changed, ok := errors.AsType[*reannouncement](cause); ok {
		next.Name = changed.name
		next.previous.others = changed.others
	}
	if decision.Rename {
		next.Name = i.distinctName(i.pool.Addr())
		next.nameChosen = true
		i.Logger.Info("another node uses the host name; joining under another name", "name", next.Name)
	}
	if decision.Warning != "" {
		i.Logger.Warn(decision.Warning, "name", i.Name, "store", i.Store.redacted(), "error", cause)
	}

	if decision.Store == assembly.KeepStore {
		next.previous.store = i.store
		i.store = nil
		return &next, nil
	}
	if decision.Store == assembly.UseMemory {
		err := errors.Join(i.deleteUnusedStore(), next.useMemory())
		return &next, err
	}
	next.previous.handoff, err = i.process.PrepareRestart(ctx, decision, cause, next.Name)
	if err != nil {
		return nil, i.Store.fault(err, i.setting)
	}
	return &next, nil
}

// decide returns the result of assembly.Decide for this instance.
func (i *instance) decide(ctx context.Context, cause error) (*assembly.Restart, error) {
	exit := assembly.Exit{Err: cause}
	if i.process != nil {
		exit = i.process.Exit(cause)
	} else if !errors.Is(cause, assembly.ErrReannounce) { // The other restarts need a node that has run.
		return nil, cause
	}
	exit.Requested = ctx.Err() != nil
	exit.MayRename = i.mayChooseName() && i.newStore
	return assembly.Decide(i.join, exit)
}

// openStore opens the store and applies the previous instance's handoff, if any. It retries that
// until ctx ends, because the handoff may hold the only copy of the node's ring state.
func (i *instance) openStore(ctx context.Context) (err error) {
	var previous predecessor
	if i.previous != nil {
		previous = *i.previous
	}
	if previous.store != nil {
		i.store = previous.store
		return nil
	}
	backoff := sleep.Backoff{First: time.Second, Max: 10 * time.Second}
	for range backoff.Attempts(ctx) {
		i.store, err = i.openOrSetAside(ctx)
		if previous.handoff == nil || errors.Is(err, errOnlyCopy) {
			return err
		}
		if err == nil {
			err = previous.handoff(ctx, i.store)
			if err == nil {
				i.previous.handoff = nil // It refers to the previous node, which can be freed now.
				return nil
			}
			err = errors.Join(err, i.store.Close())
			i.store = nil
		}
		i.Logger.Error("cannot reopen the store; retrying", "error", err)
	}
	return err
}

// portPatience is how long a restarting node waits for its ports. They were free for a moment, so another process may
// have taken one.
const portPatience = 30 * time.Second

// nextInstance creates the instance that follows a restart, waiting up to portPatience for its ports.
func nextInstance(ctx context.Context, from start) (_ *instance, err error) {
	ctx, cancel := context.WithTimeout(ctx, portPatience)
	defer cancel()
	defer func() {
		if err != nil && from.previous.store != nil {
			err = errors.Join(err, from.previous.store.Close())
		}
	}()
	for warned := false; ; warned = true {
		i, err := newInstance(from)
		if !oserr.AddressInUse(err) {
			return i, err
		}
		if !warned {
			from.Logger.Warn("a listen port is in use by another process; waiting for it", "error", err)
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return nil, err
		}
	}
}

// sameAddresses returns the instance's start, with each port 0 replaced by the port that it got.
func (i *instance) sameAddresses() start {
	next := i.start
	next.Listen.HTTP = atPort(next.Listen.HTTP, i.http.Addr().String())
	next.Listen.Peer = atPort(next.Listen.Peer, i.peer.Addr().String())
	if i.redis != nil {
		next.Listen.Redis = atPort(next.Listen.Redis, i.redis.Addr().String())
	}
	if i.sentinel != nil {
		next.Listen.Sentinel = atPort(next.Listen.Sentinel, i.sentinel.Addr().String())
	}
	if i.cluster != nil {
		next.Listen.RedisCluster = atPort(next.Listen.RedisCluster, i.cluster.Addr().String())
		next.Listen.RedisStandby = atPort(next.Listen.RedisStandby, i.standby.Addr().String())
	}
	next.Listen.Gossip = atPort(next.Listen.Gossip, i.pool.ListenAddr())
	return next
}

// atPort returns addr with the port of found, if its own port is 0.
func atPort(addr, found string) string {
	host, port, err := socket.SplitAddr(addr)
	_, at, foundErr := socket.SplitAddr(found)
	if err != nil || foundErr != nil || port != 0 {
		return addr
	}
	return net.JoinHostPort(host, strconv.Itoa(at))
}
