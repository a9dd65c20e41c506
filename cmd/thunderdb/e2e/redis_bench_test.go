package e2e

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// BenchmarkRedisProtocol compares three nodes with a Redis Cluster of three, by redis-benchmark.
// That sends each key to the Redis that has it, and to any node of ours.
func BenchmarkRedisProtocol(b *testing.B) {
	need(b, "redis-cli", "redis-benchmark")
	cluster := [][]string{{"--cluster", "-p", startRedisCluster(b)}}
	for _, copies := range []string{"1", "3"} {
		nodes := newNodes(b, 3)
		var each [][]string
		for _, n := range nodes {
			n.args = append(n.args, "--replicas", copies, "--redis", n.ip+":6379")
			if n != nodes[0] {
				n.args = append(n.args, "--join", nodes[0].ip+":7946")
			}
			n.start()
			each = append(each, []string{"-h", n.ip})
		}
		awaitMembers(b, nodes, 3)
		for _, depth := range []int{16, 1} { // the first writes the keys
			for _, command := range []string{"SET", "GET"} {
				b.Run(fmt.Sprintf("copies=%s/%s/P=%d", copies, command, depth), func(b *testing.B) {
					for b.Loop() {
						ours, theirs := compare(b,
							func() measured { return redisBenchmark(b, each, command, depth) },
							func() measured { return redisBenchmark(b, cluster, command, depth) })
						report(b, ours, theirs, "redis-cluster")
					}
				})
			}
		}
	}
}

// startRedisCluster starts three servers without replicas, and returns the port of one.
func startRedisCluster(b *testing.B) string {
	kind := redisServer()
	kind.args = func(port, dir string) []string {
		return append(redisServer().args(port, dir), "--cluster-enabled", "yes", "--cluster-port", freePort(b))
	}
	s := []*server{startServer(b, kind), startServer(b, kind), startServer(b, kind)}
	if out, err := exec.Command("redis-cli", "--cluster", "create", s[0].addr, s[1].addr, s[2].addr, "--cluster-yes").CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	for _, one := range s {
		await(b, time.Minute, func() error {
			out, err := exec.Command("redis-cli", "-p", one.port, "cluster", "info").Output()
			if err == nil && !strings.Contains(string(out), "cluster_state:ok") {
				err = fmt.Errorf("%s", out)
			}
			return err
		})
	}
	return s[0].port
}

// redisBenchmark shares 99 connections among targets, each of which is flags of redis-benchmark.
func redisBenchmark(b *testing.B, targets [][]string, command string, depth int) (m measured) {
	requests := 60_000 + 30_000*depth
	outs := make([][]byte, len(targets))
	var running sync.WaitGroup
	began := time.Now()
	for i, target := range targets {
		running.Go(func() {
			var err error
			outs[i], err = exec.Command("redis-benchmark", append(target, "-q", "-d", "36", "-r", "100000", "-t", command,
				"-P", strconv.Itoa(depth), "-c", strconv.Itoa(99/len(targets)), "-n", strconv.Itoa(requests/len(targets)))...).CombinedOutput()
			if err != nil {
				b.Errorf("%v\n%s", err, outs[i])
			}
		})
	}
	running.Wait()
	m.perSecond = float64(requests) / time.Since(began).Seconds()
	m.median, _ = time.ParseDuration(match(b, outs[0], `p50=(\d+\.\d+) msec`) + "ms") // the pattern is one
	return m
}
