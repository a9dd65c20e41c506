package redisapi

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/redis/discovery"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// This file is for Config.Cluster on a node without cluster ports, where all clients share the Redis port.
//
// A cluster client fetches the slots on one connection, and its others look like those of a standalone
// client. So connections with the same IP address, token and library count as one application.

// sharesPort reports whether the server has to tell cluster clients from standalone ones.
func (s *Server) sharesPort() bool { return s.cfg.Cluster && s.shardMap == nil }

// newSlots returns nil unless the port is shared.
func (s *Server) newSlots() *discovery.SlotDirectory {
	if !s.sharesPort() {
		return nil
	}
	return discovery.NewSlotDirectory(discovery.SlotConfig{View: s.clusterView, Peers: s.service.Roster, Connected: s.connectedApplications})
}

// clusterView is empty until the node serves. A lookup starts the heartbeats, by which a node that still
// waits for its ring would count as isolated, and close its first connections.
func (s *Server) clusterView(ctx context.Context) discovery.View {
	if s.loading() != nil {
		return discovery.View{}
	}
	return s.service.Sentinel.Lookup(ctx)
}

func sharedTopology(m discovery.SlotMap) topology {
	t := topology{myID: serverID(m.Self, discovery.MainPort)}
	for _, master := range m.Masters {
		t.shards = append(t.shards, discovery.Shard{
			Slots:  keyhash.SlotRangeOf(master.First, len(m.Masters)),
			Master: discovery.Endpoint{Node: master.Name, Addr: master.Addr, Serving: true},
		})
	}
	return t
}

// application identifies the program behind a connection to a shared port.
type application struct {
	c          *conn
	fetchedMap atomic.Bool // It has fetched the slots on this connection.
}

// register returns the map for the connection's application, which then counts as a cluster client.
func (a *application) register() topology {
	m := a.c.s.slots.MapFor(a.c.ctx, a.id())
	if len(m.Masters) > 0 {
		a.fetchedMap.Store(true)
	}
	return sharedTopology(m)
}

// id returns an ID that is the same on all nodes. Any goroutine may call it.
func (a *application) id() uint64 {
	host, _ := splitAddr(a.c.RemoteAddr().String())
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	tokenName := ""
	if a.c.grant != nil {
		tokenName = a.c.grant.Client
	}
	return xxhash.Sum64String(strings.Join([]string{host, tokenName, a.c.about.lib, a.c.about.version}, "\n"))
}

func (s *Server) connectedApplications() (ids []uint64) {
	for _, c := range s.clientsWhere(func(c *conn) bool { return c.app.staysKnown() }) {
		ids = append(ids, c.app.id())
	}
	return ids
}

// staysKnown reports whether this connection keeps its application registered. Most without a library name do
// not. Otherwise they would remain cluster clients forever after one CLUSTER NODES from redis-cli on their host.
func (a *application) staysKnown() bool {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	return a.c.about.lib != "" || a.fetchedMap.Load()
}

// listedElsewhere reports whether the client adds this node's keys to those of a master that returns them all.
func (a *application) listedElsewhere(pattern string) bool {
	if !a.c.s.sharesPort() || a.c.tx.replaying {
		return false
	}
	permitted := a.c.grant.CheckListing(glob.Prefix([]byte(pattern))) == nil
	return permitted && a.c.s.slots.ListedElsewhere(a.c.ctx, a.id(), pattern)
}
