package redisapi

import (
	"context"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/base/hashslot"
	"github.com/thunderdb/thunderdb/internal/engine/sentinel"
	"github.com/thunderdb/thunderdb/internal/engine/shardmap"
	"github.com/thunderdb/thunderdb/internal/engine/slots"
)

// This file is for Config.Cluster on a node without cluster ports, where all clients share the Redis port.
//
// A cluster client fetches the slots on one connection, and its others look like those of a standalone
// client. So connections with the same IP address, token and library count as one application.

// sharesPort reports whether the server has to tell cluster clients from standalone ones.
func (s *Server) sharesPort() bool { return s.cfg.Cluster && s.shardMap == nil }

// newSlots returns nil unless the port is shared.
func (s *Server) newSlots() *slots.Directory {
	if !s.sharesPort() {
		return nil
	}
	return slots.New(slots.Config{View: s.clusterView, Peers: s.service.Roster, Connected: s.connectedApplications})
}

// clusterView is empty until the node serves. A lookup starts the heartbeats, by which a node that still
// waits for its ring would count as isolated, and close its first connections.
func (s *Server) clusterView(ctx context.Context) sentinel.View {
	if s.loading() != nil {
		return sentinel.View{}
	}
	return s.service.Sentinel.Lookup(ctx)
}

func sharedTopology(m slots.Map) topology {
	t := topology{myID: serverID(m.Self, shardmap.Main)}
	for _, master := range m.Masters {
		t.shards = append(t.shards, shardmap.Shard{
			Slots:  hashslot.RangeOf(master.First, len(m.Masters)),
			Master: shardmap.Endpoint{Node: master.Name, Addr: master.Addr, Serving: true},
		})
	}
	return t
}

// registerClusterClient returns the map for the connection's application, which then counts as a cluster client.
func (c *conn) registerClusterClient() topology {
	m := c.s.slots.MapFor(c.ctx, c.application())
	if len(m.Masters) > 0 {
		c.cluster.fetchedMap.Store(true)
	}
	return sharedTopology(m)
}

// application returns an ID that is the same on all nodes. Any goroutine may call it.
func (c *conn) application() uint64 {
	host, _ := splitAddr(c.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()
	tokenName := ""
	if c.grant != nil {
		tokenName = c.grant.Client
	}
	return xxhash.Sum64String(strings.Join([]string{host, tokenName, c.about.lib, c.about.version}, "\n"))
}

func (s *Server) connectedApplications() (ids []uint64) {
	for _, c := range s.clientsWhere((*conn).keepsApplicationKnown) {
		ids = append(ids, c.application())
	}
	return ids
}

// keepsApplicationKnown is false for most connections without a library name. Otherwise they would remain
// cluster clients forever after one CLUSTER NODES from redis-cli on their host.
func (c *conn) keepsApplicationKnown() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.about.lib != "" || c.cluster.fetchedMap.Load()
}

// listedElsewhere reports whether the client adds this node's keys to those of a master that returns them all.
func (c *conn) listedElsewhere(pattern string) bool {
	if !c.s.sharesPort() || c.tx.replaying {
		return false
	}
	permitted := c.grant.CheckListing(glob.Prefix([]byte(pattern))) == nil
	return permitted && c.s.slots.ListedElsewhere(c.ctx, c.application(), pattern)
}
