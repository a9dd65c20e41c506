package discovery

import (
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// listFailedFor is how long a silent node is still listed as a replica, which is Redis's default node timeout.
// phpredis fetches its map during one failover, and follows the next only to a replica in that map.
const listFailedFor = 15 * time.Second

// Port is one of a node's two ports for cluster clients.
type Port uint8

const (
	// MainPort belongs to the node's own shard.
	MainPort Port = iota
	// StandbyPort belongs to the shard of the previous node.
	StandbyPort
)

// Endpoint is a port of a node. Clients see it as a Redis server.
type Endpoint struct {
	Node    string
	Port    Port
	Addr    string
	Serving bool
}

// Shard is a range of slots and its servers.
type Shard struct {
	Slots    keyhash.SlotRange
	Master   Endpoint
	Replicas []Endpoint
	// Confirmed means that the master has reported the same map since this node adopted it.
	// Clients are redirected only then.
	Confirmed bool
}

// ShardMap assigns every slot to a shard. It must not be modified.
type ShardMap struct {
	Self string
	// Shards is in the order of the slots. It is empty unless this node serves and hears a majority.
	Shards []Shard
	// Slots has the slots of each Port of this node. While Shards is empty, it has the last known ones.
	Slots [2]keyhash.SlotRange
	// Resharded is when Slots last changed, or zero if they are the first.
	Resharded time.Time
	// Changed is when any slot last got another master, or zero if they all have their first.
	Changed time.Time
	// Promoted means that this node's standby port has been a master, other than for a moment during a join.
	Promoted bool
}

// ShardOf returns the shard of a slot. The map must have shards.
func (m *ShardMap) ShardOf(slot int) *Shard {
	return &m.Shards[keyhash.SlotRangeOf(slot, len(m.Shards)).Index]
}

// MasterOf returns the master that a port of this node follows, and false if the port is not a replica.
func (m *ShardMap) MasterOf(p Port) (master Endpoint, isReplica bool) {
	if len(m.Shards) == 0 {
		return Endpoint{}, false
	}
	master = m.Shards[m.Slots[p].Index].Master
	return master, master.Node != m.Self || master.Port != p
}

// AcceptsWrites reports whether a port of this node serves its shard like a master. A former master still does,
// because some clients fail if they are redirected, for example in a transaction.
func (m *ShardMap) AcceptsWrites(p Port) bool {
	_, isReplica := m.MasterOf(p)
	return !isReplica || p == MainPort || m.Promoted
}

// Agreed reports whether there are shards, and all their masters have this map.
func (m *ShardMap) Agreed() bool {
	for i := range m.Shards {
		if !m.Shards[i].Confirmed {
			return false
		}
	}
	return len(m.Shards) > 0
}

// shardOwners returns the nodes that have a shard: those that serve, or whose standby does.
func shardOwners(nodes []ClusterNode) (owners []ClusterNode) {
	for i, n := range nodes {
		if n.Serving || nodes[(i+1)%len(nodes)].Serving {
			owners = append(owners, n)
		}
	}
	return owners
}

// assign returns a shard for each owner.
func assign(owners []ClusterNode, now time.Time) []Shard {
	shards := make([]Shard, len(owners))
	for i, owner := range owners {
		next := owners[(i+1)%len(owners)]
		master := Endpoint{Node: owner.Name, Port: MainPort, Addr: owner.Main, Serving: owner.Serving}
		replica := Endpoint{Node: next.Name, Port: StandbyPort, Addr: next.Standby, Serving: next.Serving}
		replicaHeard := next.Heard
		wasTakenOver := next.Serving && next.TookOver == owner.Name
		if !owner.Serving || wasTakenOver {
			master, replica = replica, master
			replicaHeard = owner.Heard
		}
		shards[i] = Shard{Slots: keyhash.SlotRange{Index: i, Parts: len(owners)}, Master: master}
		listed := replica.Serving || now.Sub(replicaHeard) < listFailedFor
		if listed && len(owners) > 1 {
			shards[i].Replicas = []Endpoint{replica}
		}
	}
	return shards
}

func digestOf(shards []Shard) uint64 {
	var text []byte
	for i := range shards {
		text = fmt.Appendln(text, shards[i].Master.Node, shards[i].Master.Addr)
	}
	return xxhash.Sum64(text)
}
