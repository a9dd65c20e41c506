package redisapi

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
	"github.com/thunderdb/thunderdb/service/redis/roster"
)

// Each cluster port acts as one server of a Redis Cluster; see service/redis/discovery/shardmap.go.

const (
	errMapsDiffer = resp.Error("TRYAGAIN the masters do not agree on the hash slots yet")
	// errResharded has the code after which clients fetch the map.
	errResharded = resp.Error("CLUSTERDOWN a node was added or removed, so this server has other hash slots; " +
		"fetch the slot map and repeat the command on all masters")
)

func (p port) isCluster() bool { return p == clusterPort || p == standbyPort }

// inShard returns the name of a cluster port in a map.
func (p port) inShard() discovery.Port {
	if p == standbyPort {
		return discovery.StandbyPort
	}
	return discovery.MainPort
}

// newShardMap returns nil unless the node has cluster ports.
func (s *Server) newShardMap() *discovery.ShardTracker {
	if !s.sentinel.HasClusterPorts() {
		return nil
	}
	view := func() discovery.ClusterView {
		// A view starts the heartbeats, by which a node that still waits for its ring would count as isolated, and
		// close its first connections.
		if s.loading() != nil {
			return discovery.ClusterView{}
		}
		return s.sentinel.ClusterView()
	}
	return discovery.NewShardTracker(discovery.ShardConfig{View: view, Report: s.sentinel.ReportCluster})
}

// shardView limits a connection's listings, counts and events to the shard of its cluster port.
type shardView struct {
	c        *conn
	informed time.Time // The client last got a map or errResharded at this time.
}

// awaitMap returns a map that has shards, or an error reply.
func (v *shardView) awaitMap() (*discovery.ShardMap, error) {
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
func (v *shardView) lastSlots() keyhash.SlotRange {
	if !v.c.port.isCluster() {
		return keyhash.SlotRange{}
	}
	return v.c.s.shardMap.Current().Slots[v.c.port.inShard()]
}

// agreedSlots returns the slots of a cluster port, for a command that clients send to all masters. It returns
// an error reply if the masters' answers might leave out some slots.
func (v *shardView) agreedSlots() (keyhash.SlotRange, error) {
	m, err := v.awaitMap()
	switch {
	case err != nil:
		return keyhash.SlotRange{}, err
	case !m.Agreed():
		return keyhash.SlotRange{}, errMapsDiffer
	case m.Resharded.After(v.c.about.since) && m.Resharded.After(v.informed):
		v.informed = time.Now()
		return keyhash.SlotRange{}, errResharded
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
func (v *shardView) master() (master discovery.Endpoint, isReplica bool) {
	if !v.c.port.isCluster() {
		return discovery.Endpoint{}, false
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

// checkWritable returns an error reply if the connection's port is a replica that refuses writes.
func (v *shardView) checkWritable() error {
	if v.c.port.isCluster() && !v.c.s.shardMap.Current().AcceptsWrites(v.c.port.inShard()) {
		return errReadOnly
	}
	return nil
}

// flush is FLUSHDB and FLUSHALL on a cluster port.
func (v *shardView) flush() error {
	slots, err := v.agreedSlots()
	if err != nil {
		return err
	}
	if err := v.checkWritable(); err != nil {
		return err
	}
	if err := v.c.session.FlushSlots(slots); err != nil {
		return err
	}
	v.c.out.OK()
	return nil
}

// replicaInfo is INFO replication on a cluster port that is a replica.
func replicaInfo(master discovery.Endpoint) []string {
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
