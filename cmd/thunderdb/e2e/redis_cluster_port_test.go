package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
)

func phpRedisCluster(t testing.TB, seeds []string) clusterLibrary {
	return scriptedCluster(t, "phpredis", "php", "testdata/redis_cluster.php", seeds)
}

func TestClusterClientsSurviveARollingRestart(t *testing.T) {
	t.Parallel()
	need(t, "php")
	needPython(t, "redis")
	nodes := newNodes(t, 3)
	var seeds []string
	for _, n := range nodes {
		n.args = append(n.args, "--redis-cluster-addr", n.ip+":7000", "--store", "disk:"+t.TempDir(),
			"--bootstrap-expect", "3", "--join", nodes[0].ip+":7946,"+nodes[1].ip+":7946")
		n.start()
		seeds = append(seeds, n.ip+":7000")
	}
	awaitMembers(t, nodes, 3)
	awaitHealthyShards(t, seeds)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	var loads []*clusterLoad
	for _, connect := range []func(testing.TB, []string) clusterLibrary{goRedisCluster, rueidisCluster, redisPyCluster, phpRedisCluster} {
		load := &clusterLoad{clusterLibrary: connect(t, seeds)}
		loads = append(loads, load)
		for writer := range load.writers {
			writing.Go(func() { load.write(ctx, writer) })
		}
	}
	awaitSteadyWrites(t, loads)
	// These clients get their maps while a node is down, and never send a key.
	var idle []clusterLibrary
	for _, n := range nodes {
		if err := n.stop(); err != nil {
			t.Fatal(err)
		}
		awaitSteadyWrites(t, loads)
		for _, client := range []clusterLibrary{redisPyCluster(t, seeds), phpRedisCluster(t, seeds)} {
			await(t, clusterPatience, func() error {
				_, err := client.scan()
				return err
			})
			idle = append(idle, client)
		}
		n.start()
		awaitHealthyShards(t, seeds)
	}
	awaitShardsAtClusterPorts(t, seeds)
	awaitSteadyWrites(t, loads)
	stop()
	writing.Wait()

	for _, load := range loads {
		if load.name == "redis-py" { // Version 4.3 leaves a promoted replica out of its scans, with Redis too.
			load.scan = redisPyCluster(t, seeds).scan
		}
		await(t, clusterPatience, load.verify)
		t.Logf("%s: %d writes were acknowledged; the longest pause was %.1f s", load.name, len(load.acknowledged), load.longestPause.Seconds())
	}
	for _, client := range idle {
		listing := clusterLoad{clusterLibrary: client, acknowledged: loads[0].acknowledged}
		if err := listing.verify(); err != nil {
			t.Errorf("%s with an old map: %v", client.name, err)
		}
	}
}

// awaitShardsAtClusterPorts waits until no standby port is a master.
func awaitShardsAtClusterPorts(t *testing.T, addrs []string) {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: addrs[0]})
	defer c.Close()
	await(t, clusterPatience, func() error {
		shards, err := c.ClusterSlots(t.Context()).Result() //nolint:staticcheck // Cluster clients use this command.
		for _, shard := range shards {
			if master := shard.Nodes[0].Addr; !slices.Contains(addrs, master) {
				return fmt.Errorf("%s is a master", master)
			}
		}
		return err
	})
}

// awaitHealthyShards waits until each node lists a healthy replica for every shard.
func awaitHealthyShards(t *testing.T, addrs []string) {
	t.Helper()
	for _, addr := range addrs {
		await(t, clusterPatience, func() error {
			c := redis.NewClient(&redis.Options{Addr: addr})
			defer c.Close()
			lines, err := c.ClusterNodes(t.Context()).Result()
			if err == nil && strings.Count(lines, "slave ") != len(addrs) {
				return fmt.Errorf("%s reports %q", addr, lines)
			}
			return err
		})
	}
}
