package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

// redisCluster has a master on each node. With more than one copy of the data, each node also runs
// replicas of the following nodes' masters.
func redisCluster(nodes, copies int) *system {
	return &system{
		name: fmt.Sprint("Redis Cluster, RF=", copies), program: "redis-server", nodes: nodes, sidecars: copies - 1,
		pipelines: true, dial: dialRedisCluster, load: loadByPipeline, form: formRedisCluster,
		args: func(c *cluster, i int) ([]string, error) {
			return redisArgs(c, i, "--cluster-enabled", "yes", "--cluster-config-file", c.path("nodes", i),
				"--cluster-announce-ip", c.Host(i), "--bind-source-addr", c.Host(i), "--cluster-allow-replica-migration", "no",
				"--dbfilename", fmt.Sprint("rdb", i), "--repl-diskless-sync-delay", "0",
				"--protected-mode", "no"), nil // It would refuse the replicas, whose loopback addresses are not 127.0.0.1.
		},
	}
}

// slotsOf returns the first and last hash slot of a node's master.
func slotsOf(node, nodes int) (first, last int) {
	return node * redisc.HashSlots / nodes, (node+1)*redisc.HashSlots/nodes - 1
}

func dialRedisCluster(c *cluster, node int) (client, error) {
	first, last := slotsOf(node, c.nodes)
	to, err := connectRESP(c, node)
	return routedClient{to, func(key string) bool {
		slot := redisc.Slot(key)
		return first <= slot && slot <= last
	}}, err
}

// formRedisCluster is called until it succeeds, so each step skips what is already done. It does not
// use redis-cli, which chooses the places of the replicas itself.
func formRedisCluster(_ context.Context, c *cluster) error {
	return withConnections(c, len(c.processes), len(c.processes), connectRESP, func(all []*respClient) error {
		masters := all[:c.nodes]
		for node, master := range masters {
			first, last := slotsOf(node, c.nodes)
			if err := master.runIf("cluster_slots_assigned:0", args{"CLUSTER", "ADDSLOTSRANGE", first, last}); err != nil {
				return err
			}
		}
		for _, conn := range all[1:] {
			if err := conn.runIf("cluster_known_nodes:1", args{"CLUSTER", "MEET", c.Host(0), clientPort}); err != nil {
				return err
			}
		}
		for i := c.nodes; i < len(all); i++ {
			node, sidecar := i%c.nodes, i/c.nodes
			id, err := redis.String(masters[(node+sidecar)%c.nodes].Do("CLUSTER", "MYID"))
			if err != nil {
				return err
			}
			if err := all[i].runIf("role:master", args{"CLUSTER", "REPLICATE", id}); err != nil {
				return err
			}
		}
		for i, conn := range all {
			state, err := conn.state()
			if err != nil {
				return err
			}
			replicated := i >= c.nodes || strings.Count(state, "state=online") == c.sidecars
			if !replicated || !strings.Contains(state, "cluster_state:ok") {
				return fmt.Errorf("process %d is not ready:\n%s", i, state)
			}
		}
		return nil
	})
}

// state returns the lines in which Redis describes its replication and its cluster.
func (c *respClient) state() (string, error) {
	replication, err := redis.String(c.Do("INFO", "replication"))
	if err != nil {
		return "", err
	}
	membership, err := redis.String(c.Do("CLUSTER", "INFO"))
	return replication + membership, err
}

// runIf runs a command if the server's state has a line.
func (c *respClient) runIf(line string, command args) error {
	state, err := c.state()
	if err != nil || !strings.Contains(state, "\n"+line+"\r") {
		return err
	}
	return c.pipeline(command)
}
