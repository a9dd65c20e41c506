package redisapi

import (
	"fmt"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// This file has the commands of Redis Cluster.

const (
	// errNoCluster has Redis's text, by which clients detect a standalone server.
	errNoCluster = resp.Error("ERR This instance has cluster support disabled")
	errNoSlots   = resp.Error("CLUSTERDOWN this node reaches no majority, or no node advertises a Redis address")
)

func clusterRows() []*row {
	rows := []*row{
		define("cluster|slots", 2, withMap(clusterSlots), 0, "Returns the ranges of slots and their nodes."),
		define("cluster|shards", 2, withMap(clusterShards), 0, "Returns the shards and their servers."),
		define("cluster|nodes", 2, withMap(clusterNodes), 0, "Returns a line for each server."),
		define("cluster|info", 2, clusterInfo, 0, "Returns the state of the cluster."),
		define("cluster|myid", 2, clusterMyID, 0, "Returns this node's ID."),
		define("cluster|keyslot", 3, clusterKeySlot, 0, "Returns the hash slot of a key."),
		define("asking", 1, asking, 0, "Precedes a command that was redirected with ASK."),
		define("readonly", 1, setReadOnly(true), 0, "Lets a replica serve reads."),
		define("readwrite", 1, setReadOnly(false), 0, "Undoes READONLY."),
	}
	for _, r := range rows {
		run := r.run
		r.run = func(c *conn, args [][]byte) error {
			if !c.port.isCluster() {
				return errNoCluster
			}
			return run(c, args)
		}
	}
	return rows
}

// serverMode returns the mode that HELLO and INFO report.
func (c *conn) serverMode() string {
	if c.port.isCluster() {
		return "cluster"
	}
	return "standalone"
}

func infoCluster(c *conn) []string {
	if c.port.isCluster() {
		return []string{"cluster_enabled:1"}
	}
	return []string{"cluster_enabled:0"}
}

// topology returns the current slot map, which may have no shards.
func (c *conn) topology() topology {
	m := c.s.shardMap.Await(c.ctx)
	return topology{myID: serverID(m.Self, c.port.inShard()), shards: m.Shards}
}

// withMap returns a command that writes the slot map.
func withMap(write func(*conn, topology)) func(*conn, [][]byte) error {
	return func(c *conn, _ [][]byte) error {
		if err := c.s.loading(); err != nil {
			return err
		}
		t := c.topology()
		if len(t.shards) == 0 {
			return errNoSlots
		}
		c.shard.informed = time.Now()
		write(c, t)
		return nil
	}
}

func clusterInfo(c *conn, _ [][]byte) error {
	t := c.topology()
	masters := len(t.shards)
	servers := masters
	for _, shard := range t.shards {
		servers += len(shard.Replicas)
	}
	state := "ok"
	assigned := keyhash.Slots
	if masters == 0 {
		state = "fail"
		assigned = 0
	}
	lines := []string{
		"cluster_state:" + state, fmt.Sprint("cluster_slots_assigned:", assigned), fmt.Sprint("cluster_slots_ok:", assigned),
		"cluster_slots_pfail:0", "cluster_slots_fail:0", fmt.Sprint("cluster_known_nodes:", max(1, servers)),
		fmt.Sprint("cluster_size:", masters), "cluster_current_epoch:0", "cluster_my_epoch:0",
	}
	c.out.Verbatim(strings.Join(lines, "\r\n") + "\r\n")
	return nil
}

func clusterMyID(c *conn, _ [][]byte) error {
	if err := c.s.loading(); err != nil {
		return err
	}
	c.out.String(c.topology().myID)
	return nil
}

func clusterKeySlot(c *conn, args [][]byte) error {
	c.out.Int(int64(keyhash.Slot(string(args[2]))))
	return nil
}
