package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/migrate"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// lagLogInterval is how often --follow prints a changed status if standard error is not a terminal.
const lagLogInterval = 2 * time.Second

// checkLiveFlags checks that --follow and --verify apply.
func (i *importer) checkLiveFlags(source string) error {
	switch {
	case !i.follow && i.live.StartOver, !i.follow && i.verify && i.live.SkipUnsupported:
		return usageError{errors.New("--start-over, and --skip-unsupported with --verify, need --follow")}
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
func connector(cmd *cobra.Command) (migrate.Connect, error) {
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
		return connectToMember(opts, addrs[0], member)
	}, err
}

// followRedis copies a server and its writes until ctx is cancelled.
func (i *importer) followRedis(ctx context.Context, source *migrate.Redis) error {
	out := newLiveLine(i.stderr)
	follower := migrate.NewFollower(source, i.connect, out.say)
	follower.FollowOptions = i.live
	ctx, restoreSignals := surviveTerminal(ctx)
	defer restoreSignals()
	hide := showStatus(out, func() string { return describeImport(follower.Status()) })
	err := follower.Run(ctx)
	hide()
	if err != nil {
		return err
	}
	status := follower.Status()
	summary := fmt.Sprintf("finished: %d keys copied, %d writes applied", status.Keys, status.Writes)
	if status.Skipped > 0 {
		summary += fmt.Sprintf(", %d skipped", status.Skipped)
	}
	_, err = fmt.Fprintln(i.stdout, summary)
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

// surviveTerminal keeps a closed terminal or output pipe from killing the process while it holds TTLs.
// SIGHUP cancels the returned context with migrate.ErrHangUp, except under nohup.
func surviveTerminal(ctx context.Context) (_ context.Context, restore func()) {
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	hangUp := make(chan os.Signal, 1)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(hangUp, syscall.SIGHUP)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		select {
		case <-hangUp:
			cancel(migrate.ErrHangUp)
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel(nil)
		waiting.Wait()
		signal.Stop(hangUp)
		signal.Stop(brokenPipe)
	}
}

// finishImport runs import --finish.
func (i *importer) finishImport(ctx context.Context, args []string) error {
	otherMode := i.follow || i.verify || i.dryRun
	if len(args) > 0 || otherMode || i.live != (migrate.FollowOptions{}) {
		return usageError{errors.New("--finish takes no source, and cannot be combined with the other flags of import")}
	}
	c, err := newClusterClient(i.cmd, client.Options{}) // This validates --addr.
	if err != nil {
		return err
	}
	c.Close()
	connect, err := connector(i.cmd)
	if err != nil {
		return err
	}
	found, err := migrate.FinishFollow(ctx, connect, newLiveLine(i.cmd.ErrOrStderr()).say)
	if err != nil {
		return err
	}
	summary := "the cluster has no unfinished import"
	if found {
		summary = "finished: all TTLs are restored"
	}
	_, err = fmt.Fprintln(i.cmd.OutOrStdout(), summary)
	return err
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

func describeImport(s migrate.FollowStatus) string {
	backlog := humanize.IBytes(uint64(s.LagBytes))
	switch s.Phase {
	case migrate.Connecting:
		return "waiting for the source or its snapshot"
	case migrate.Loading:
		return fmt.Sprintf("loading the snapshot: %s keys stored, %s of writes waiting", humanize.Comma(s.Keys), backlog)
	case migrate.Stopping:
		return "restoring TTLs"
	default:
		if s.LagUnknown != nil {
			return "lag unknown: " + s.LagUnknown.Error()
		}
		return fmt.Sprintf("lag %.1f s (%s), %s writes applied", s.Lag.Seconds(), backlog, humanize.Comma(s.Writes))
	}
}

// verifyRedis compares a server with the cluster.
func (i *importer) verifyRedis(ctx context.Context, source *migrate.Redis, c *client.Client) error {
	totals, err := migrate.Verify(ctx, source, c, func(line string) { _, _ = fmt.Fprintln(i.stderr, line) })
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
