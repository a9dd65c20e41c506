package redisapi

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/engine/sentinel"
	"github.com/thunderdb/thunderdb/internal/engine/slots"
)

// A cluster client fetches the slots on one connection, and its others look like those of a standalone
// client. So connections with the same IP address, token and library count as one application.

// clusterState is a connection's state for Config.Cluster.
type clusterState struct {
	fetchedMap atomic.Bool
	reload     reloadPrompt
}

// newSlots returns nil unless Config.Cluster is set.
func (s *Server) newSlots() *slots.Directory {
	if !s.cfg.Cluster {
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

func (s *Server) runSlots(ctx context.Context) {
	if s.cfg.Cluster {
		s.slots.Run(ctx)
	}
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
	if !c.s.cfg.Cluster || c.tx.replaying {
		return false
	}
	permitted := c.grant.CheckListing(glob.Prefix([]byte(pattern))) == nil
	return permitted && c.s.slots.ListedElsewhere(c.ctx, c.application(), pattern)
}
