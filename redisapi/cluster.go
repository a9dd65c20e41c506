package redisapi

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/hashslot"
	"github.com/thunderdb/thunderdb/internal/engine/slots"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// This file has the commands of Redis Cluster. Every serving node appears as a master without replicas.

const (
	// errNoCluster has Redis's text, by which clients detect a standalone server.
	errNoCluster = resp.Error("ERR This instance has cluster support disabled")
	errNoSlots   = resp.Error("CLUSTERDOWN this node reaches no majority, or no node advertises a Redis address")
)

func clusterRows() []*row {
	rows := []*row{
		define("cluster|slots", 2, withMap(clusterSlots), 0, "Returns the ranges of slots and their nodes."),
		define("cluster|shards", 2, withMap(clusterShards), 0, "Returns each serving node as a shard."),
		define("cluster|nodes", 2, withMap(clusterNodes), 0, "Returns a line for each serving node."),
		define("cluster|info", 2, clusterInfo, 0, "Returns the state of the cluster."),
		define("cluster|myid", 2, clusterMyID, 0, "Returns this node's ID."),
		define("cluster|keyslot", 3, clusterKeySlot, 0, "Returns the hash slot of a key."),
		define("asking", 1, asking, 0, "Precedes a command that was redirected with ASK."),
		define("readonly", 1, replyOK, 0, "Accepted for compatibility; has no effect."),
		define("readwrite", 1, replyOK, 0, "Accepted for compatibility; has no effect."),
	}
	for _, r := range rows {
		run := r.run
		r.run = func(c *conn, args [][]byte) error {
			if !c.s.cfg.Cluster {
				return errNoCluster
			}
			return run(c, args)
		}
	}
	return rows
}

// serverMode returns the mode that HELLO and INFO report.
func (s *Server) serverMode() string {
	if s.cfg.Cluster {
		return "cluster"
	}
	return "standalone"
}

func infoCluster(c *conn) []string {
	if c.s.cfg.Cluster {
		return []string{"cluster_enabled:1"}
	}
	return []string{"cluster_enabled:0"}
}

func replyOK(c *conn, _ [][]byte) error {
	c.out.OK()
	return nil
}

// withMap returns a command that writes the slot map, and so marks its caller as a cluster client.
func withMap(write func(*conn, slots.Map)) func(*conn, [][]byte) error {
	return func(c *conn, _ [][]byte) error {
		if err := c.s.loading(); err != nil {
			return err
		}
		m := c.s.slots.MapFor(c.ctx, c.application())
		if len(m.Masters) == 0 {
			return errNoSlots
		}
		c.cluster.fetchedMap.Store(true)
		write(c, m)
		return nil
	}
}

func endpoint(m slots.Master) (host string, port int) {
	host, digits := splitAddr(m.Addr)
	port, _ = strconv.Atoi(digits) // its node has validated it
	return host, port
}

func clusterSlots(c *conn, m slots.Map) {
	c.out.Array(len(m.Masters))
	for _, master := range m.Masters {
		host, port := endpoint(master)
		node := resp.Array(resp.String(host), resp.Int(port), resp.String(runID(master.Name)), resp.Map())
		c.out.Value(resp.Array(resp.Int(master.First), resp.Int(master.Last), node))
	}
}

func clusterShards(c *conn, m slots.Map) {
	c.out.Array(len(m.Masters))
	for _, master := range m.Masters {
		host, port := endpoint(master)
		node := resp.Map(
			resp.String("id"), resp.String(runID(master.Name)),
			resp.String("port"), resp.Int(port),
			resp.String("ip"), resp.String(host),
			resp.String("endpoint"), resp.String(host),
			resp.String("role"), resp.String("master"),
			resp.String("replication-offset"), resp.Int(0),
			resp.String("health"), resp.String("online"),
		)
		c.out.Value(resp.Map(
			resp.String("slots"), resp.Array(resp.Int(master.First), resp.Int(master.Last)),
			resp.String("nodes"), resp.Array(node),
		))
	}
}

// clusterNodes reports 0 for the bus port, the times of pings and the epoch, none of which exists here.
func clusterNodes(c *conn, m slots.Map) {
	var text strings.Builder
	for _, master := range m.Masters {
		flags := "master"
		if master.Name == m.Self {
			flags = "myself,master"
		}
		host, port := endpoint(master)
		fmt.Fprintf(&text, "%s %s:%d@0 %s - 0 0 0 connected %d-%d\n", runID(master.Name), host, port, flags, master.First, master.Last)
	}
	if _, listed := m.Own(); !listed { // Lettuce needs a line for the node that it asks.
		fmt.Fprintf(&text, "%s :0@0 myself,master,noaddr - 0 0 0 connected\n", runID(m.Self))
	}
	c.out.Verbatim(text.String())
}

func clusterInfo(c *conn, _ [][]byte) error {
	masters := len(c.s.slots.Current(c.ctx).Masters)
	state, assigned := "ok", hashslot.Count
	if masters == 0 {
		state, assigned = "fail", 0
	}
	lines := []string{
		"cluster_state:" + state, fmt.Sprint("cluster_slots_assigned:", assigned), fmt.Sprint("cluster_slots_ok:", assigned),
		"cluster_slots_pfail:0", "cluster_slots_fail:0", fmt.Sprint("cluster_known_nodes:", max(1, masters)),
		fmt.Sprint("cluster_size:", masters), "cluster_current_epoch:0", "cluster_my_epoch:0",
	}
	c.out.Verbatim(strings.Join(lines, "\r\n") + "\r\n")
	return nil
}

func clusterMyID(c *conn, _ [][]byte) error {
	if err := c.s.loading(); err != nil {
		return err
	}
	c.out.String(runID(c.s.slots.Current(c.ctx).Self))
	return nil
}

func clusterKeySlot(c *conn, args [][]byte) error {
	c.out.Int(int64(hashslot.Of(string(args[2]))))
	return nil
}
