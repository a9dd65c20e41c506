package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

const (
	maxTopLimit     = 100
	maxSlowLogLimit = 1000
	minTopInterval  = 100 * time.Millisecond
)

type topFlags struct {
	interval      time.Duration
	limit         int
	once, slowLog bool
	asJSON        func() bool
}

func newTopCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "top",
		SuggestFor: []string{"slowlog", "hotkeys", "bigkeys"},
		Short:      "Show what the cluster is busy with, and why it is slow",
		Long: `Top shows the likely causes of slowness, each node's load, the hottest and largest keys, the
slowest commands and scripts, and blocked clients. Any node reports for the whole cluster.

On a terminal it refreshes until you press q or Ctrl-C. Otherwise it prints one sample.`,
		Example: `  thunderdb top
  thunderdb top -o json | jq .hot_keys
  thunderdb top --slowlog -n 20`,
		Args: cobra.NoArgs,
	}
	f := topFlags{interval: 2 * time.Second, asJSON: addOutput(cmd)}
	cmd.Flags().Var((*duration)(&f.interval), "interval", "time between refreshes")
	cmd.Flags().IntVarP(&f.limit, "limit", "n", 0, "show at most `N` items in each list (default: 10, or 128 with --slowlog)")
	cmd.Flags().BoolVar(&f.once, "once", false, "print one sample, even on a terminal")
	cmd.Flags().BoolVar(&f.slowLog, "slowlog", false, "print the slow log of all nodes, newest first, and exit")
	scopeEnv(cmd, "limit")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		show := f.showTop
		maxLimit := maxTopLimit
		if f.slowLog {
			show = f.showSlowLog
			maxLimit = maxSlowLogLimit
		}
		switch {
		case f.limit < 1 && cmd.Flags().Changed("limit"), f.limit > maxLimit:
			return usageError{fmt.Errorf("--limit must be between 1 and %d", maxLimit)}
		case f.interval < minTopInterval:
			return usageError{fmt.Errorf("--interval must be at least %v", minTopInterval)}
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error { return show(cmd, c) })
	}
	return cmd
}

func (f *topFlags) showTop(cmd *cobra.Command, c *client.Client) error {
	sample := func(ctx context.Context) (*client.Top, error) { return c.Top(ctx, f.limit) }
	top, err := sample(cmd.Context())
	switch out := cmd.OutOrStdout(); {
	case err != nil:
		return err
	case f.asJSON():
		return writeJSON(out, top)
	case f.once || !isTerminal(out):
		return printLines(out, topLines(top, window{windowOf(out).columns, unlimited}))
	default:
		return liveTop{sample, f.interval}.run(cmd.Context(), cmd.InOrStdin(), out, top)
	}
}

func (f *topFlags) showSlowLog(cmd *cobra.Command, c *client.Client) error {
	log, err := c.SlowLog(cmd.Context(), f.limit)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if f.asJSON() {
		err = writeJSON(out, log)
	} else {
		err = printLines(out, slowLogTable(log).lines(windowOf(out).columns))
	}
	if err == nil && len(log.Missing) > 0 {
		return fmt.Errorf("the slow log lacks the entries of %s: no answer", strings.Join(log.Missing, ", "))
	}
	return err
}

// printLines prints lines that are already escaped.
func printLines(w io.Writer, lines []string) error {
	_, err := fmt.Fprintln(unescaped(w), strings.Join(lines, "\n"))
	return err
}
