package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

// redisCluster is three masters without replicas.
func redisCluster() *system {
	return &system{
		name: "Redis Cluster, RF=1", program: "redis-server", nodes: 3, dial: dialRedisCluster, load: loadByPipeline, form: formRedisCluster,
		args: func(c *cluster, i int) ([]string, error) {
			return redisArgs(c, i, "--cluster-enabled", "yes", "--cluster-config-file", c.path("nodes", i),
				"--cluster-announce-ip", c.Host(i), "--bind-source-addr", c.Host(i)), nil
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

// formRedisCluster is called until it succeeds, so each step skips what is already done.
func formRedisCluster(_ context.Context, c *cluster) error {
	return withConnections(c, len(c.processes), len(c.processes), connectRESP, func(all []*respClient) error {
		for node, master := range all {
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
		for i, conn := range all {
			state, err := conn.state()
			if err != nil {
				return err
			}
			if !strings.Contains(state, "cluster_state:ok") {
				return fmt.Errorf("process %d is not ready:\n%s", i, state)
			}
		}
		return nil
	})
}

// state returns the lines in which Redis describes its cluster.
func (c *respClient) state() (string, error) { return redis.String(c.Do("CLUSTER", "INFO")) }

// runIf runs a command if the server's state has a line.
func (c *respClient) runIf(line string, command args) error {
	state, err := c.state()
	if err != nil || !strings.Contains(state, "\n"+line+"\r") {
		return err
	}
	return c.pipeline(command)
}
