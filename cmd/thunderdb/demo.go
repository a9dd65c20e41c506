package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/internal/demo"
	"github.com/thunderdb/thunderdb/internal/heaptune"
	"github.com/thunderdb/thunderdb/server"
)

// maxDemoNodes bounds what one process is asked to hold.
const maxDemoNodes = 32

func newDemoCommand() *cobra.Command {
	var nodes int
	var hurt bool
	cfg := server.Config{FlagNames: true}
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
			return demoError(demo.Run(cmd.Context(), cfg, nodes, cmd.OutOrStdout()))
		},
	}
	f := cmd.Flags()
	f.IntVar(&nodes, "nodes", 3, "how many nodes")
	f.BoolVar(&hurt, "chaos", false, "hurt the nodes while clients write, and see whether anything is lost")
	f.StringVar(&cfg.Listen.HTTP, "http", "127.0.0.1:8080", "host:port of the first node, or with --chaos of the page; the others take the next ports")
	f.BoolVar(&cfg.Insecure, "insecure", false, insecureUsage)
	f.StringVar(&cfg.Listen.Redis, "redis", "", "host:port of the first node for clients that speak Redis's protocol; the others take the next ports (default: 127.0.0.1:6379, or any ports where one of those is taken)")
	f.Var(&log.level, "log-level", logLevelUsage)
	cmd.MarkFlagsMutuallyExclusive("chaos", "redis")
	cmd.MarkFlagsMutuallyExclusive("chaos", "log-level")
	return cmd
}

// chaosCommand is demo --chaos. The nodes are on loopback, without a token or TLS.
func chaosCommand(cmd *cobra.Command, cfg server.Config, nodes int) error {
	if nodes < 3 {
		return usageError{fmt.Errorf("--nodes %d: with --chaos want at least 3, so that one may be away", nodes)}
	}
	v, err := demo.RunChaos(cmd.Context(), cfg, nodes, cmd.InOrStdin(), cmd.OutOrStdout())
	if errors.Is(err, context.Canceled) {
		return nil // it was stopped before it began
	}
	if err != nil {
		return demoError(err)
	}
	return errors.Join(v.Print(cmd.OutOrStdout()), exitBy(v))
}

func newDemoNodeCommand() *cobra.Command {
	return &cobra.Command{
		Use:     demo.NodeCommand,
		Short:   "A node of demo --chaos, which starts it",
		Example: "  thunderdb demo --chaos",
		Hidden:  true,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logger := newLogFlags("info").logger(cmd.ErrOrStderr())
			return demo.RunNode(cmd.Context(), cmd.InOrStdin(), logger)
		},
	}
}

// demoError returns an error of package demo as the command ends with it.
func demoError(err error) error {
	if errors.As(err, new(demo.AddrError)) {
		return usageError{err}
	}
	return err
}
