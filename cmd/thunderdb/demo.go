package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo"
	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/server"
)

// maxDemoNodes is the upper limit of --nodes.
const maxDemoNodes = 32

func newDemoCommand() *cobra.Command {
	var nodes int
	var hurt bool
	cfg := server.Config{FlagNames: true}
	log := newLogFlags("warn")
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a temporary cluster on this machine",
		Long: `Demo runs a cluster in one process on loopback, with a replication factor of up to 3.
It prints the addresses for HTTP and Redis clients, and a command that adds a node.
Press Ctrl-C to stop it and discard its data.

With --chaos, each node is a separate process with a disk store and no token or TLS, and
clients write keys and make bank transfers. Kill, pause or partition nodes, or damage their
files, from the terminal or a browser. On exit, all keys are verified. The exit code is 7 if an
acknowledged write was lost or the bank's total was ever wrong, 1 if the check was inconclusive,
and otherwise 0. Nodes cannot be paused on Windows.`,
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
			process.LimitHeap(server.HeapLimit())
			setLogging(cmd, &cfg, log)
			// Suppress the warnings that nodes would log about each other as they shut down.
			context.AfterFunc(cmd.Context(), func() { cfg.Logger.SetLevel(hclog.Error) })
			return demoError(demo.Run(cmd.Context(), cfg, nodes, cmd.OutOrStdout()))
		},
	}
	f := cmd.Flags()
	f.IntVar(&nodes, "nodes", 3, "number of nodes")
	f.BoolVar(&hurt, "chaos", false, "inject faults interactively and check for lost writes")
	f.StringVar(&cfg.Listen.HTTP, "http", "127.0.0.1:8080", "`HOST:PORT` of the first node, or of the web page with --chaos; other nodes use the following ports")
	f.BoolVar(&cfg.Insecure, "insecure", false, insecureUsage)
	f.StringVar(&cfg.Listen.Redis, "redis", "", "`HOST:PORT` of the first node for Redis clients; other nodes use the following ports (default: 127.0.0.1:6379, or free ports if those are in use)")
	f.StringVar(&cfg.Listen.Sentinel, "sentinel", "", "`HOST:PORT` of the first node for Sentinel clients, like --redis (default: port 26379 at the host of --redis, or free ports)")
	f.StringVar(&cfg.Listen.RedisCluster, "redis-cluster-addr", "", "`HOST:PORT` of the first node for Redis Cluster clients, like --redis (default: disabled)")
	f.Var(&log.level, "log-level", logLevelUsage)
	cmd.MarkFlagsMutuallyExclusive("chaos", "redis")
	cmd.MarkFlagsMutuallyExclusive("chaos", "redis-cluster-addr")
	cmd.MarkFlagsMutuallyExclusive("chaos", "sentinel")
	cmd.MarkFlagsMutuallyExclusive("chaos", "log-level")
	return cmd
}

// chaosCommand runs demo --chaos. The nodes listen on loopback, without a token or TLS.
func chaosCommand(cmd *cobra.Command, cfg server.Config, nodes int) error {
	if nodes < 3 {
		return usageError{fmt.Errorf("--nodes %d: with --chaos want at least 3, so that one can fail", nodes)}
	}
	v, err := demo.RunChaos(cmd.Context(), cfg, nodes, cmd.InOrStdin(), unescaped(cmd.OutOrStdout()))
	if errors.Is(err, context.Canceled) {
		return nil // The demo was stopped during startup.
	}
	if err != nil {
		return demoError(err)
	}
	return errors.Join(v.Print(cmd.OutOrStdout()), exitBy(v))
}

func newDemoNodeCommand() *cobra.Command {
	return &cobra.Command{
		Use:     demo.NodeCommand,
		Short:   "Run one node for demo --chaos",
		Example: "  thunderdb demo --chaos",
		Hidden:  true,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logger := newLogFlags("info").logger(cmd.ErrOrStderr())
			return demo.RunNode(cmd.Context(), cmd.InOrStdin(), logger)
		},
	}
}

// demoError turns an invalid listen address into a usage error, and returns other errors unchanged.
func demoError(err error) error {
	if errors.As(err, new(demo.AddrError)) {
		return usageError{err}
	}
	return err
}
