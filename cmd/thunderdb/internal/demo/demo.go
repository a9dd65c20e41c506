// Package demo runs a temporary cluster on this machine, for trying ThunderDB out. Its data is discarded on
// exit.
//
// [Run] runs all nodes in this process. [RunChaos] starts one process per node (fleet.go), and lets the user
// inject faults from a terminal (desk.go) or a browser (web.go) while clients write.
package demo

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/server"
)

// Run runs a cluster until ctx is done. Once the nodes are ready, it prints example commands to stdout.
func Run(ctx context.Context, cfg server.Config, nodes int, stdout io.Writer) error {
	cfg.Cluster.Temporary = true
	servers, err := NewNodes(cfg, nodes)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, s := range servers {
		group.Go(func() error { return s.Run(ctx) })
	}
	group.Go(func() error {
		for _, s := range servers {
			if s.AwaitReady(ctx) != nil {
				return nil // The demo was stopped during startup.
			}
		}
		return greet(stdout, servers, &cfg)
	})
	return group.Wait()
}

// NewNodes creates the demo's servers without running them. The first bootstraps the cluster, and the others
// join it.
func NewNodes(cfg server.Config, nodes int) (servers []*server.Server, err error) {
	http, err := newPorts("http", cfg.Listen.HTTP)
	if err != nil {
		return nil, err
	}
	if http.first != 0 {
		if err := http.claim(nodes); err != nil {
			return nil, err
		}
	}
	redis, err := newPorts("redis", cmp.Or(cfg.Listen.Redis, usualAddr(ports{"127.0.0.1", 6379}, http, nodes)))
	if err != nil {
		return nil, err
	}
	sentinel, err := newPorts("sentinel", cmp.Or(cfg.Listen.Sentinel, usualAddr(ports{redis.host, 26379}, http, nodes)))
	if err != nil {
		return nil, err
	}
	cluster, err := newPorts("redis-cluster-addr", cmp.Or(cfg.Listen.RedisCluster, anyPort))
	if err != nil {
		return nil, err
	}
	cfg.Listen.Gossip = seedAddr(http)
	logger := cfg.Logger
	cfg.Store.Discard = true
	cfg.Limits.Memory = min(server.HeapLimit(), debug.SetMemoryLimit(-1)) / int64(nodes)
	for i := range nodes {
		cfg.Name = fmt.Sprintf("n%d", i+1)
		cfg.Cluster.New = i == 0 // A node that was added to an earlier demo may still be running.
		cfg.Logger = logger.Named(cfg.Name)
		cfg.Listen.HTTP = http.of(i)
		cfg.Listen.Redis = redis.of(i)
		cfg.Listen.Sentinel = sentinel.of(i)
		if cfg.Listen.RedisCluster != "" {
			cfg.Listen.RedisCluster = cluster.of(i)
		}
		s, err := server.New(cfg)
		if err != nil {
			for _, s := range servers {
				s.Close()
			}
			return nil, err
		}
		servers = append(servers, s)
		cfg.Cluster.Join = []string{servers[0].GossipAddr()}
		cfg.Listen.Gossip = anyPort
	}
	return servers, nil
}

// greet prints the cluster's addresses and example commands.
func greet(w io.Writer, servers []*server.Server, cfg *server.Config) error {
	first := servers[0].HTTPAddr()
	last := servers[len(servers)-1].HTTPAddr()
	curl := "curl"
	scheme := "http"
	if cfg.Token != "" {
		curl = `curl -H "Authorization: Bearer $THUNDERDB_TOKEN"`
	}
	if cfg.TLS.CA != "" {
		curl = curl + " --cacert " + cfg.TLS.CA
		scheme = "https"
	}
	_, redisPort, err := net.SplitHostPort(servers[0].RedisAddr())
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, `%d nodes are up. Open this in a browser:

  %[5]s://%[2]s

Or put a value through one node, and get it through another:

  %[4]s -X PUT -H 'Content-Type: text/plain' -d 'good morning' %[5]s://%[2]s/v1/kv/greeting
  %[4]s %[5]s://%[3]s/v1/kv/greeting
  redis-cli -p %[6]s get greeting

Sentinel clients find the master mymaster at %[9]s.

Add a node, in another terminal:

  %[7]s serve --join %[8]s

Kill nodes while clients write to them: %[7]s demo --chaos
Ctrl-C stops these. The demo is temporary: nothing is kept, not even on a node that you add.
`, len(servers), first, last, curl, scheme, redisPort, invocation(os.Args[0]), servers[0].GossipAddr(), servers[0].SentinelAddr())
	return err
}

// invocation returns the command that the user can type to run this program again. It recognizes "go run" by
// the build directory in the executable's path.
func invocation(program string) string {
	if strings.Contains(filepath.ToSlash(program), "/go-build") {
		return "go run ./cmd/thunderdb"
	}
	return program
}
