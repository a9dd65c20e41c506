package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// lossScenario is a cluster whose first nodes share a Redis that loses data.
type lossScenario struct {
	nodes, affected, replicas int
	flush                     bool   // FLUSHALL instead of a restart from a snapshot
	restart                   bool   // the nodes restart after the loss
	command                   string // instead of the one that status gives
	want                      string // "old" is in the snapshot, "new" was written after it
}

func TestRecoverAfterStoresLoseData(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs seven clusters on Redis servers")
	}
	t.Parallel()
	scenarios := map[string]lossScenario{
		"all rolled back":          {nodes: 3, affected: 3, replicas: 3, want: "old"},
		"restarted afterwards":     {nodes: 3, affected: 3, replicas: 1, restart: true, want: "old"},
		"two of three flushed":     {nodes: 3, affected: 2, replicas: 3, flush: true, want: "new"},
		"two of five":              {nodes: 5, affected: 2, replicas: 3, want: "new"},
		"one of two":               {nodes: 2, affected: 1, replicas: 3, want: "new"},
		"only replica":             {nodes: 3, affected: 1, replicas: 1},
		"forced removal of a node": {nodes: 2, affected: 1, replicas: 1, command: "forget n0 --force --yes"},
	}
	// The scenarios mostly wait, so they all run at once whatever -parallel says.
	var running sync.WaitGroup
	for name, s := range scenarios {
		running.Go(func() { t.Run(name, s.run) })
	}
	running.Wait()
}

const lossKeys = 40

func (s lossScenario) run(t *testing.T) {
	redis := startRedis(t)
	nodes := s.start(t, redis)
	last := nodes[s.nodes-1]
	last.awaitCluster(settledWith(s.nodes))
	last.putAll("old")
	redis.age(s.names()...)
	if s.want != "" {
		last.putAll("new")
	}
	if s.flush {
		redis.command("FLUSHALL")
	} else {
		redis.Restart(t)
	}
	for _, n := range nodes[:s.affected] {
		n.await(n.stderr, "run `thunderdb recover`")
	}
	if s.restart {
		for _, n := range nodes {
			n.stop()
		}
		last = s.start(t, redis)[s.nodes-1]
	}
	last.followAdvice(s.command)
	last.awaitCluster(settledWith(s.nodes))
	for i := range lossKeys {
		last.expectValue(fmt.Sprint(i), cmp.Or(s.want, "old"))
	}
	last.putAll("writable")
}

func (s lossScenario) names() (affected []string) {
	for i := range s.affected {
		affected = append(affected, fmt.Sprint("n", i))
	}
	return affected
}

func (s lossScenario) start(t *testing.T, redis *redisServer) (nodes []*servedNode) {
	t.Helper()
	for i := range s.nodes {
		flags := []string{"--replicas", fmt.Sprint(s.replicas), "--store", "redis://" + redis.Addr}
		if i >= s.affected {
			flags[3] = "disk:" + t.TempDir()
		}
		if i > 0 {
			flags = append(flags, "--join", nodes[0].gossip)
		}
		nodes = append(nodes, serveNode(t, fmt.Sprint("n", i), flags...))
	}
	return nodes
}

// putAll waits for every replica, so that no write is in flight when the store fails.
func (n *servedNode) putAll(value string) {
	n.t.Helper()
	for i := range lossKeys {
		if _, err := n.db.Put(n.t.Context(), fmt.Sprint(i), []byte(value), client.WithConsistency(client.All)); err != nil {
			n.t.Fatal(err)
		}
	}
}

// followAdvice waits until status is DOWN because of data loss, and runs the command that it
// gives, or another one.
func (n *servedNode) followAdvice(other string) {
	n.t.Helper()
	advice := regexp.MustCompile("^Run `thunderdb ([^`]+)`")
	c := n.awaitCluster(func(c *client.Cluster) bool {
		return c.State == client.StateDown && advice.MatchString(c.Problems[0].Do)
	})
	args := strings.Fields(cmp.Or(other, advice.FindStringSubmatch(c.Problems[0].Do)[1]))
	ctx, cancel := context.WithTimeout(n.t.Context(), 90*time.Second)
	defer cancel()
	var out strings.Builder
	if code := run(ctx, append(args, "--addr", n.addr), strings.NewReader(""), &out, &out); code != exitDone {
		n.t.Fatalf("%v exited with %d:\n%s", args, code, &out)
	}
}

// A Redis Cluster that loses a shard while the nodes are stopped leaves entries without metadata.
func TestRecoverStoresWithoutMetadata(t *testing.T) {
	t.Parallel()
	redis, s := startRedis(t), lossScenario{nodes: 2, affected: 2, replicas: 1}
	nodes := s.start(t, redis)
	nodes[1].awaitCluster(settledWith(2))
	nodes[1].putAll("old")
	for i, name := range s.names() {
		nodes[i].stop()
		redis.command("DEL", "thunderdb:{"+name+"}:meta")
	}
	n := s.start(t, redis)[1]
	n.followAdvice("")
	for i := range lossKeys {
		n.expectValue(fmt.Sprint(i), "old")
	}
}
