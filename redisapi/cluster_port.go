package redisapi

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/hashslot"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/roster"
	"github.com/thunderdb/thunderdb/internal/engine/sentinel"
	"github.com/thunderdb/thunderdb/internal/engine/shardmap"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// Each cluster port acts as one server of a Redis Cluster; see package shardmap. This file limits its listings,
// counts and events to its shard.

const (
	errMapsDiffer = resp.Error("TRYAGAIN the masters do not agree on the hash slots yet")
	// errResharded has the code after which clients fetch the map.
	errResharded = resp.Error("CLUSTERDOWN a node was added or removed, so this server has other hash slots; " +
		"fetch the slot map and repeat the command on all masters")
)

func (p port) isCluster() bool { return p == clusterPort || p == standbyPort }

// inShard returns the name of a cluster port in a map.
func (p port) inShard() shardmap.Port {
	if p == standbyPort {
		return shardmap.Standby
	}
	return shardmap.Main
}

// newShardMap returns nil unless the node has cluster ports.
func (s *Server) newShardMap() *shardmap.Tracker {
	if !s.sentinel.HasClusterPorts() {
		return nil
	}
	view := func() sentinel.ClusterView {
		if s.loading() != nil { // Heartbeats must not start yet; see clusterView.
			return sentinel.ClusterView{}
		}
		return s.sentinel.ClusterView()
	}
	return shardmap.New(shardmap.Config{View: view, Report: s.sentinel.ReportCluster})
}

// awaitMap returns a map that has shards, or an error reply.
func (c *conn) awaitMap() (*shardmap.Map, error) {
	if err := c.s.loading(); err != nil {
		return nil, err
	}
	m := c.s.shardMap.Await(c.ctx)
	if len(m.Shards) == 0 {
		return nil, errNoSlots
	}
	return m, nil
}

// lastSlots returns the last known slots of the connection's port. They are zero before the first map, and on
// other ports. Any goroutine may call it.
func (c *conn) lastSlots() hashslot.Range {
	if !c.port.isCluster() {
		return hashslot.Range{}
	}
	return c.s.shardMap.Current().Slots[c.port.inShard()]
}

// agreedSlots returns the slots of a cluster port, for a command that clients send to all masters. It returns
// an error reply if the masters' answers might leave out some slots.
func (c *conn) agreedSlots() (hashslot.Range, error) {
	m, err := c.awaitMap()
	switch {
	case err != nil:
		return hashslot.Range{}, err
	case !m.Agreed():
		return hashslot.Range{}, errMapsDiffer
	case m.Resharded.After(c.about.since) && m.Resharded.After(c.cluster.informed):
		c.cluster.informed = time.Now()
		return hashslot.Range{}, errResharded
	}
	return m.Slots[c.port.inShard()], nil
}

// scope returns the keys that the connection's listings cover.
func (c *conn) scope() (command.Scope, error) {
	if !c.port.isCluster() {
		return command.Scope{}, nil
	}
	slots, err := c.agreedSlots()
	return command.NewScope(slots, c.s.node.Ring()), err
}

// master returns the master of the connection's port, and false if that is not a replica.
func (c *conn) master() (master shardmap.Endpoint, isReplica bool) {
	if !c.port.isCluster() {
		return shardmap.Endpoint{}, false
	}
	return c.s.shardMap.Current().MasterOf(c.port.inShard())
}

// shardSize is DBSIZE on a cluster port.
func (c *conn) shardSize() error {
	slots, err := c.agreedSlots()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.s.service.Timeout)
	defer cancel()
	count, err := c.session.CountSlots(ctx, slots)
	if err != nil {
		return command.Rejection(err)
	}
	c.out.Int(count.Keys)
	return nil
}

// shardKeyspace is INFO keyspace on a cluster port. It estimates if it cannot count in time.
func (c *conn) shardKeyspace(ctx context.Context) []string {
	slots := c.lastSlots()
	if slots.IsZero() {
		return nil
	}
	count, err := c.session.CountSlots(ctx, slots)
	if err != nil {
		count.Keys = slots.Share(c.keysAbout())
		count.Expiring = 0
	}
	if count.Keys == 0 {
		return nil
	}
	return []string{keyspaceLine(0, count)}
}

// flushShard is FLUSHDB and FLUSHALL on a cluster port.
func (c *conn) flushShard() error {
	slots, err := c.agreedSlots()
	if err != nil {
		return err
	}
	if !c.s.shardMap.Current().AcceptsWrites(c.port.inShard()) {
		return errReadOnly
	}
	if err := c.session.FlushSlots(slots); err != nil {
		return err
	}
	c.out.OK()
	return nil
}

// replicaInfo is INFO replication on a cluster port that is a replica.
func replicaInfo(master shardmap.Endpoint) []string {
	host, port := endpoint(master.Addr)
	return []string{"role:slave", "master_host:" + host, fmt.Sprint("master_port:", port), "master_link_status:up", "connected_slaves:0"}
}

// pubsubRoster returns the subscribers that PUBSUB reports. Each counts on one cluster port: on the standby
// port if it is connected there, and otherwise on the main port of its node.
func (c *conn) pubsubRoster() *roster.Roster {
	if !c.port.isCluster() {
		return c.s.service.Roster
	}
	r := roster.New()
	r.Local = localClients{s: c.s, counts: func(who *subscriber) bool { return who.c.port.inShard() == c.port.inShard() }}
	return r
}
