package server

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/server/assembly"
)

// A node announces one name and one address for the life of an instance. This file finds out when
// either has to change. The node then continues as a new instance, with the same open store.

const (
	addressPoll = time.Second
	// addressPatience is how many polls in a row must find a better address. Other nodes get that
	// long to confirm the current one, and an interface that long to come back.
	addressPatience = 4
)

// reannouncement is the error that stops an instance whose node has to announce another name or address.
type reannouncement struct {
	name   string
	others []netip.AddrPort // the gossip addresses of the nodes that the instance knew
}

func (*reannouncement) Error() string { return assembly.ErrReannounce.Error() }
func (*reannouncement) Unwrap() error { return assembly.ErrReannounce }

// adoptStore loads the node's saved name, unless one was configured, and the saved addresses of its peers. It
// returns a reannouncement if they change the name or address to announce.
func (i *instance) adoptStore(ctx context.Context) error {
	if i.previous != nil {
		return nil
	}
	name := i.Name
	if i.defaultName {
		stored, err := node.StoredName(ctx, i.store)
		if err != nil {
			return i.Store.fault(err, i.setting)
		}
		i.newStore = stored == ""
		if stored != "" && stored != name {
			i.Logger.Info("using the name in the store instead of the host name", "name", stored, "host", name)
			name = stored
		}
	}
	saved, _ := membership.SavedAddrs(&i.known) // the pool logs the error
	n := thisNetwork()
	n.seeds = i.seeds
	n.others = parseAddrs(saved)
	better, err := i.announce(i.bound, n)
	if name == i.Name && (err != nil || better == i.announced) {
		return nil
	}
	return &reannouncement{name: name, others: n.others}
}

// watchAddress returns a reannouncement if the announced address has left the machine, or has never
// been reached, and the configuration allows a better one. If the address is gone and a setting pins
// it, it returns an error that names the setting. Otherwise it runs until ctx ends.
func (i *instance) watchAddress(ctx context.Context) error {
	ip := i.announced.gossip.Addr()
	if ip.IsLoopback() {
		<-ctx.Done()
		return nil
	}
	wasLocal := thisNetwork().Has(ip) // behind NAT it never is
	lastLocal := time.Now()
	agreeing := 0 // polls in a row that have found a better address
	var complaints logthrottle.Throttle
	for range sleep.Ticks(ctx, addressPoll) {
		n := i.currentNetwork()
		gone := wasLocal && len(n.Prefixes) > 0 && !n.Has(ip)
		if !gone {
			lastLocal = time.Now()
		}
		reached, answered := i.process.Node.Contact()
		if !gone && (reached || len(n.others) == 0) {
			agreeing = 0
			continue
		}
		better, found := i.betterAddress(n)
		if found {
			agreeing++
		} else {
			agreeing = 0
		}
		if agreeing >= addressPatience {
			i.Logger.Warn("other nodes cannot reach this node's address; announcing another one", "old", ip, "new", better)
			return &reannouncement{name: i.Name, others: n.others}
		}
		// An answer shows that the machine has another address now, and is not merely disconnected.
		if found || answered.Sub(lastLocal) < addressPatience*addressPoll {
			continue
		}
		err := i.addressLost(n)
		if i.storeIsPersistent() || i.process.Node.RequestExit(ctx) == nil {
			return err
		}
		if complaints.Allow("") {
			i.Logger.Error("restore this node's address: its store is not persistent, and has data that the other nodes lack", "error", err)
		}
	}
	return nil
}

// currentNetwork returns the network with the addresses that the pool knows now.
func (i *instance) currentNetwork() *network {
	n := thisNetwork()
	view := i.pool.View()
	var seeds, others []string
	for _, seed := range view.Network().Seeds {
		seeds = append(seeds, seed.Addr)
	}
	for _, other := range view.Nodes() {
		if other.Name != i.Name {
			others = append(others, other.Gossip)
		}
	}
	n.seeds = parseAddrs(seeds)
	n.others = parseAddrs(others)
	return n
}

// betterAddress returns the IP that a new instance would announce, if that differs from the current
// one and routes to other nodes.
func (i *instance) betterAddress(n *network) (netip.Addr, bool) {
	if _, routes := n.routedHost(); !routes {
		return netip.Addr{}, false
	}
	at := i.bound
	gossip, err := i.gossipBind(n) // a name may resolve differently now
	if err != nil {
		return netip.Addr{}, false
	}
	at.gossip = gossip
	next, err := i.announce(at, n)
	ip := next.gossip.Addr()
	return ip, err == nil && ip != i.announced.gossip.Addr() && n.Has(ip)
}

// addressLost returns the error for a configured address that the machine no longer has.
func (i *instance) addressLost(n *network) error {
	setting := i.setting("Listen.Gossip") + " and " + i.setting("Listen.Peer")
	if host, _, _ := splitAdvertised(i.Listen.GossipAdvertise); host != "" {
		setting = i.setting("Listen.GossipAdvertise")
	} else if i.Listen.Advertise != "" {
		setting = i.setting("Listen.Advertise")
	}
	current := "its new address"
	if ip, ok := n.routedHost(); ok {
		current += ", " + ip.String() + ","
	}
	return fmt.Errorf("this machine no longer has the address %s, so other nodes cannot reach this node: restart it with %s in %s; "+
		"a node that listens on 0.0.0.0 and advertises no host follows such a change automatically", i.announced.gossip.Addr(), current, setting)
}

// parseAddrs parses ip:port addresses, and skips invalid ones.
func parseAddrs(texts []string) (addrs []netip.AddrPort) {
	for _, text := range texts {
		if addr, err := netip.ParseAddrPort(text); err == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
