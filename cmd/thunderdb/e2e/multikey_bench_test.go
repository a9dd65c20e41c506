package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	multiKeySpace   = 100_000
	multiKeyClients = 24
	multiKeyTime    = 3 * time.Second
)

// BenchmarkMultiKeyCommands compares atomic commands on random keys with --redis-per-key, each on three nodes on disk.
func BenchmarkMultiKeyCommands(b *testing.B) {
	atomicCluster := startMultiKeyCluster(b)
	perKeyCluster := startMultiKeyCluster(b, "--redis-per-key")
	for _, name := range []string{"MGET", "EXISTS", "MSET", "DEL"} {
		for _, keys := range []int{10, 100} {
			b.Run(fmt.Sprint(name, "/", keys), func(b *testing.B) {
				for b.Loop() {
					perKeyRate := multiKeyRate(b, perKeyCluster, name, keys)
					atomicRate := multiKeyRate(b, atomicCluster, name, keys)
					b.ReportMetric(perKeyRate, "per-key/s")
					b.ReportMetric(atomicRate, "atomic/s")
					b.ReportMetric(atomicRate/perKeyRate, "ratio")
					time.Sleep(2 * time.Second) // The executor's write-back must not slow the next measurement.
				}
			})
		}
	}
}

// startMultiKeyCluster returns a client for each node of a cluster that has all keys.
func startMultiKeyCluster(b *testing.B, flags ...string) []*redis.Client {
	nodes := newNodes(b, 3)
	var clients []*redis.Client
	for i, n := range nodes {
		n.args = append(n.args, "--store", "disk:"+b.TempDir())
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		clients = append(clients, startForCollections(b, n, flags...))
	}
	awaitMembers(b, nodes, 3)
	pipe := clients[0].Pipeline()
	for key := range multiKeySpace {
		pipe.Do(b.Context(), "SET", key, strings.Repeat("v", 100))
		if pipe.Len() < 1000 {
			continue
		}
		if _, err := pipe.Exec(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	return clients
}

// multiKeyRate returns the commands per second.
func multiKeyRate(b *testing.B, nodes []*redis.Client, name string, keys int) float64 {
	var done atomic.Int64
	var clients sync.WaitGroup
	began := time.Now()
	for i := range multiKeyClients {
		clients.Go(func() {
			for time.Since(began) < multiKeyTime {
				args := []any{name}
				value := fmt.Sprintf("%0100d", rand.Uint64())
				for range keys {
					args = append(args, rand.IntN(multiKeySpace))
					if name == "MSET" {
						args = append(args, value)
					}
				}
				if err := nodes[i%len(nodes)].Do(b.Context(), args...).Err(); err != nil {
					b.Error(err)
					return
				}
				done.Add(1)
			}
		})
	}
	clients.Wait()
	return float64(done.Load()) / time.Since(began).Seconds()
}
