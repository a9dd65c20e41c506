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

// Each cluster port acts as one server of a Redis Cluster; see package shardmap.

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

// shardView limits a connection's listings, counts and events to the shard of its cluster port.
type shardView struct {
	c        *conn
	informed time.Time // The client last got a map or errResharded at this time.
}

// awaitMap returns a map that has shards, or an error reply.
func (v *shardView) awaitMap() (*shardmap.Map, error) {
	if err := v.c.s.loading(); err != nil {
		return nil, err
	}
	m := v.c.s.shardMap.Await(v.c.ctx)
	if len(m.Shards) == 0 {
		return nil, errNoSlots
	}
	return m, nil
}

// lastSlots returns the last known slots of the connection's port. They are zero before the first map, and on
// other ports. Any goroutine may call it.
func (v *shardView) lastSlots() hashslot.Range {
	if !v.c.port.isCluster() {
		return hashslot.Range{}
	}
	return v.c.s.shardMap.Current().Slots[v.c.port.inShard()]
}

// agreedSlots returns the slots of a cluster port, for a command that clients send to all masters. It returns
// an error reply if the masters' answers might leave out some slots.
func (v *shardView) agreedSlots() (hashslot.Range, error) {
	m, err := v.awaitMap()
	switch {
	case err != nil:
		return hashslot.Range{}, err
	case !m.Agreed():
		return hashslot.Range{}, errMapsDiffer
	case m.Resharded.After(v.c.about.since) && m.Resharded.After(v.informed):
		v.informed = time.Now()
		return hashslot.Range{}, errResharded
	}
	return m.Slots[v.c.port.inShard()], nil
}

// scope returns the keys that the connection's listings cover.
func (v *shardView) scope() (command.Scope, error) {
	if !v.c.port.isCluster() {
		return command.Scope{}, nil
	}
	slots, err := v.agreedSlots()
	return command.NewScope(slots, v.c.s.node.Ring()), err
}

// master returns the master of the connection's port, and false if that is not a replica.
func (v *shardView) master() (master shardmap.Endpoint, isReplica bool) {
	if !v.c.port.isCluster() {
		return shardmap.Endpoint{}, false
	}
	return v.c.s.shardMap.Current().MasterOf(v.c.port.inShard())
}

// size is DBSIZE on a cluster port.
func (v *shardView) size() error {
	slots, err := v.agreedSlots()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(v.c.ctx, v.c.s.service.Timeout)
	defer cancel()
	count, err := v.c.session.CountSlots(ctx, slots)
	if err != nil {
		return command.Rejection(err)
	}
	v.c.out.Int(count.Keys)
	return nil
}

// keyspace is INFO keyspace on a cluster port. It estimates if it cannot count in time.
func (v *shardView) keyspace(ctx context.Context) []string {
	slots := v.lastSlots()
	if slots.IsZero() {
		return nil
	}
	count, err := v.c.session.CountSlots(ctx, slots)
	if err != nil {
		count.Keys = slots.Share(v.c.keysAbout())
		count.Expiring = 0
	}
	if count.Keys == 0 {
		return nil
	}
	return []string{keyspaceLine(0, count)}
}

// flush is FLUSHDB and FLUSHALL on a cluster port.
func (v *shardView) flush() error {
	slots, err := v.agreedSlots()
	if err != nil {
		return err
	}
	if !v.c.s.shardMap.Current().AcceptsWrites(v.c.port.inShard()) {
		return errReadOnly
	}
	if err := v.c.session.FlushSlots(slots); err != nil {
		return err
	}
	v.c.out.OK()
	return nil
}

// replicaInfo is INFO replication on a cluster port that is a replica.
func replicaInfo(master shardmap.Endpoint) []string {
	host, port := endpoint(master.Addr)
	return []string{"role:slave", "master_host:" + host, fmt.Sprint("master_port:", port), "master_link_status:up", "connected_slaves:0"}
}

// pubsubRoster returns the subscribers that PUBSUB reports. Each counts on one cluster port: on the standby
// port if it is connected there, and otherwise on the main port of its node.
func (v *shardView) pubsubRoster() *roster.Roster {
	if !v.c.port.isCluster() {
		return v.c.s.service.Roster
	}
	r := roster.New()
	r.Local = localClients{s: v.c.s, counts: func(who *subscriber) bool { return who.c.port.inShard() == v.c.port.inShard() }}
	return r
}
