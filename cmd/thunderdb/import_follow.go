package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/tool/follow"
	"github.com/thunderdb/thunderdb/internal/tool/migrate"
)

// lagLogInterval is how often --follow prints a changed status if standard error is not a terminal.
const lagLogInterval = 2 * time.Second

// checkLiveFlags checks that --follow and --verify apply.
func (i *importer) checkLiveFlags(source string) error {
	switch {
	case !i.follow && !i.verify:
		return nil
	case !migrate.IsURL(source):
		return usageError{errors.New("--follow and --verify need a redis:// or rediss:// source")}
	case i.dryRun:
		return usageError{errors.New("--dry-run cannot be combined with --follow or --verify")}
	}
	return nil
}

// connector returns clients with the credentials of a command whose --addr is valid.
func connector(cmd *cobra.Command) (follow.Connect, error) {
	addrs, err := cmd.Flags().GetStringSlice("addr")
	if err != nil {
		return nil, err
	}
	secrets, err := withSecrets(cmd, client.Options{Tries: len(addrs)}) // The follower retries.
	return func(member string, db int) (*client.Client, error) {
		opts := secrets
		opts.DB = db
		if member == "" {
			return opts.New(addrs...)
		}
		if strings.HasPrefix(addrs[0], "https://") && !strings.Contains(member, "://") {
			member = "https://" + member
		}
		return opts.New(member)
	}, err
}

// followRedis copies a server and its writes until ctx is cancelled.
func (i *importer) followRedis(ctx context.Context, source *migrate.Redis) error {
	out := newLiveLine(i.stderr)
	follower := follow.New(source, i.connect, out.say)
	hide := showStatus(out, func() string { return describeImport(follower.Status()) })
	err := follower.Run(ctx)
	hide()
	if err != nil {
		return err
	}
	status := follower.Status()
	_, err = fmt.Fprintf(i.stdout, "finished: %d keys copied, %d writes applied\n", status.Keys, status.Writes)
	if err != nil || !i.verify {
		return err
	}
	c, err := follower.Client()
	if err != nil {
		return err
	}
	defer c.Close()
	return i.verifyRedis(context.WithoutCancel(ctx), source, c)
}

// showStatus keeps a line up to date on a terminal, and otherwise prints it when it has changed.
func showStatus(out *liveLine, line func() string) (stop func()) {
	if out.terminal {
		return out.follow(line)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var printing sync.WaitGroup
	printing.Go(func() {
		var last string
		for range sleep.Ticks(ctx, lagLogInterval) {
			if text := line(); text != last {
				out.say("%s", text)
				last = text
			}
		}
	})
	return func() {
		cancel()
		printing.Wait()
	}
}

func describeImport(s follow.Status) string {
	backlog := humanize.IBytes(uint64(s.LagBytes))
	switch s.Phase {
	case follow.Connecting:
		return "waiting for the source or its snapshot"
	case follow.Loading:
		return fmt.Sprintf("loading the snapshot: %s keys stored, %s of writes waiting", humanize.Comma(s.Keys), backlog)
	case follow.Stopping:
		return "restoring TTLs"
	default:
		return fmt.Sprintf("lag %.1f s (%s), %s writes applied", s.Lag.Seconds(), backlog, humanize.Comma(s.Writes))
	}
}

// verifyRedis compares a server with the cluster.
func (i *importer) verifyRedis(ctx context.Context, source *migrate.Redis, c *client.Client) error {
	totals, err := follow.Verify(ctx, source, c, func(line string) { _, _ = fmt.Fprintln(i.stderr, line) })
	if err != nil {
		return err
	}
	summary := fmt.Sprintf("%d keys are equal, %d differ", totals.Equal, totals.Different)
	if totals.Changing > 0 {
		summary += fmt.Sprintf(", %d changed during the comparison", totals.Changing)
	}
	if _, err := fmt.Fprintln(i.stdout, summary); err != nil {
		return err
	}
	if totals.Different > 0 {
		return errors.New("the cluster differs from the source")
	}
	return nil
}
