package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"runtime/debug"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/heaptune"
	"github.com/thunderdb/thunderdb/server"
)

// maxDemoNodes bounds what one process is asked to hold.
const maxDemoNodes = 32

func newDemoCommand() *cobra.Command {
	var nodes int
	var hurt bool
	var cfg server.Config
	log := newLogFlags("warn")
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a cluster on this machine, to try things out",
		Long: `Run a cluster in one process on loopback, with up to three replicas of each key.
Everything is gone when it ends: press Ctrl-C.

With --chaos, each node is a process of its own, with its store on disk and without a
token or TLS, and clients write to them all the time. Kill the nodes, pause them and cut
them off, in the terminal or in a browser, and see whether anything that was acknowledged
is lost. In the end all keys are read. Then the exit code is 0 if nothing was lost, 7 if
something was, and 1 if that could not be found out.`,
		Example: "  thunderdb demo\n  thunderdb demo --nodes 5\n  thunderdb demo --chaos",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if nodes < 1 || nodes > maxDemoNodes {
				return usageError{fmt.Errorf("--nodes %d: want 1 to %d", nodes, maxDemoNodes)}
			}
			if hurt {
				return chaosCommand(cmd, cfg, nodes)
			}
			if err := setSecrets(cmd, &cfg); err != nil {
				return err
			}
			heaptune.Limit(server.HeapLimit())
			cfg.Logger = log.logger(cmd.ErrOrStderr())
			// The nodes end one after the other, and would warn of each other.
			context.AfterFunc(cmd.Context(), func() { cfg.Logger.SetLevel(hclog.Error) })
			return byFlags(demo(cmd.Context(), cfg, nodes, cmd.OutOrStdout()))
		},
	}
	f := cmd.Flags()
	f.IntVar(&nodes, "nodes", 3, "how many nodes")
	f.BoolVar(&hurt, "chaos", false, "hurt the nodes while clients write, and see whether anything is lost")
	f.StringVar(&cfg.Listen.HTTP, "http", "127.0.0.1:8080", "host:port of the first node, or with --chaos of the page; the others take the next ports")
	f.BoolVar(&cfg.Insecure, "insecure", false, insecureUsage)
	f.StringVar(&cfg.Listen.Redis, "redis", "", "host:port of the first node for clients that speak Redis's protocol; the others take the next ports (default: 127.0.0.1:6379, or any ports where one of those is taken)")
	f.Var(&log.level, "log-level", "lowest `LEVEL` that is logged: trace, debug, info, warn or error")
	cmd.MarkFlagsMutuallyExclusive("chaos", "redis")
	cmd.MarkFlagsMutuallyExclusive("chaos", "log-level")
	return cmd
}

// demo runs a cluster of nodes until ctx ends.
func demo(ctx context.Context, cfg server.Config, nodes int, stdout io.Writer) error {
	servers, err := newDemo(cfg, nodes)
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
				return nil // it was stopped before it began
			}
		}
		return greet(stdout, servers, &cfg)
	})
	return group.Wait()
}

// newDemo makes the nodes: the first founds, the others join it.
func newDemo(cfg server.Config, nodes int) (servers []*server.Server, err error) {
	http, err := newPorts("http", cfg.Listen.HTTP)
	if err != nil {
		return nil, err
	}
	if http.first != 0 {
		if err := http.claim(nodes); err != nil {
			return nil, err
		}
	}
	if cfg.Listen.Redis == "" {
		cfg.Listen.Redis = "127.0.0.1:0"
		if usual := (ports{"127.0.0.1", 6379}); http.first != 0 && usual.free(nodes) == nil {
			cfg.Listen.Redis = usual.of(0)
		}
	}
	redis, err := newPorts("redis", cfg.Listen.Redis)
	if err != nil {
		return nil, err
	}
	logger := cfg.Logger
	cfg.Store.Discard = true
	cfg.Limits.Memory = min(server.HeapLimit(), debug.SetMemoryLimit(-1)) / int64(nodes)
	for i := range nodes {
		cfg.Name = fmt.Sprintf("n%d", i+1)
		cfg.Logger = logger.Named(cfg.Name)
		cfg.Listen.HTTP, cfg.Listen.Redis = http.of(i), redis.of(i)
		s, err := server.New(cfg)
		if err != nil {
			for _, s := range servers {
				s.Close()
			}
			return nil, err
		}
		servers = append(servers, s)
		cfg.Cluster.Join = []string{servers[0].GossipAddr()}
	}
	return servers, nil
}

// greet prints what to try.
func greet(w io.Writer, servers []*server.Server, cfg *server.Config) error {
	first, last := servers[0].HTTPAddr(), servers[len(servers)-1].HTTPAddr()
	curl, scheme := "curl", "http"
	if cfg.Token != "" {
		curl = `curl -H "Authorization: Bearer $THUNDERDB_TOKEN"`
	}
	if cfg.TLS.CA != "" {
		curl, scheme = curl+" --cacert "+cfg.TLS.CA, "https"
	}
	_, redisPort, err := net.SplitHostPort(servers[0].RedisAddr())
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, `%d nodes are up. Open this in a browser:

  %[5]s://%[2]s

Or put a value through one node, and get it through another:

  %[4]s -X PUT -d 'good morning' %[5]s://%[2]s/v1/kv/greeting
  %[4]s %[5]s://%[3]s/v1/kv/greeting
  redis-cli -p %[6]s get greeting

Kill nodes while clients write to them: thunderdb demo --chaos
Ctrl-C stops these. Nothing is kept.
`, len(servers), first, last, curl, scheme, redisPort)
	return err
}
