package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/supervise"
)

// fencingTokenVariable passes the fencing token to the command of thunderdb lock.
const fencingTokenVariable = envPrefix + "FENCING_TOKEN"

// minLockTTL is that of package lock.
const minLockTTL = 2 * time.Second

func newLockCommand() *cobra.Command {
	ttl := 15 * time.Second
	var wait time.Duration
	cmd := &cobra.Command{
		Use:        "lock NAME -- COMMAND [ARG...]",
		SuggestFor: []string{"flock", "mutex", "elect"},
		Short:      "Run a command while holding a lock",
		Long: `Lock waits for the lock NAME, runs COMMAND without a shell, and releases the lock when the
command and its descendants have ended, except for daemons. The exit code is the command's,
or 8 if someone else still has the lock after --wait. The command gets the fencing token in
THUNDERDB_FENCING_TOKEN. Signals such as SIGTERM and SIGUSR1 are passed on to it.

If the lock cannot be renewed, the command and its descendants get SIGTERM, and then SIGKILL
before anyone else can take the lock. The exit code is then 1. To survive the failure of a
node, give several nodes in --addr. See docs/use/locks.md.`,
		Example: `  thunderdb lock migration -- ./migrate --all
  thunderdb lock --wait 0s report -- sh -c 'make-report > report.txt'`,
		DisableFlagsInUseLine: true,
		Args:                  cobra.ArbitraryArgs, // checkLockArgs explains mistakes.
	}
	cmd.Flags().Var((*duration)(&ttl), "ttl", "how long the lock outlasts a holder that has crashed; at least 2s, and 10s to survive the failure of a node")
	cmd.Flags().Var((*duration)(&wait), "wait", "how long to wait for the lock; 0s tries once (default: no limit)")
	scopeEnv(cmd, "ttl", "wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		supervise.RestoreIgnoredSignals()
		if err := checkLockArgs(cmd, args); err != nil {
			return usageError{err}
		}
		name := args[0]
		command := args[1:]
		switch {
		case name == "":
			return usageError{errors.New("NAME is empty; is a shell variable unset?")}
		case ttl < minLockTTL:
			return usageError{fmt.Errorf("%s %s: must be at least %s", settingName(cmd.Flag("ttl")), ttl, minLockTTL)}
		case wait < 0:
			return usageError{fmt.Errorf("%s %s: must not be negative", settingName(cmd.Flag("wait")), wait)}
		}
		if _, err := exec.LookPath(command[0]); err != nil {
			return err
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			run := &lockedRun{cmd: cmd, db: &observedClient{db: c}, name: name, ttl: ttl}
			if cmd.Flags().Changed("wait") {
				run.waitUntil = time.Now().Add(wait)
			}
			held, err := run.acquire()
			if err != nil {
				return err
			}
			return run.runAndRelease(held, command)
		})
	}
	return cmd
}

// checkLockArgs requires the "--", without which the command's flags could be taken for ours.
func checkLockArgs(cmd *cobra.Command, args []string) error {
	switch names := cmd.ArgsLenAtDash(); {
	case names < 0:
		return errors.New("expected NAME, then --, and then the command")
	case names != 1:
		return fmt.Errorf("expected one NAME before --, but got %d", names)
	case len(args) == 1:
		return errors.New("expected a command after --")
	}
	return nil
}

// lockedRun is one run of thunderdb lock.
type lockedRun struct {
	cmd       *cobra.Command
	db        *observedClient
	name      string
	ttl       time.Duration
	waitUntil time.Time // zero for no limit
}

// observedClient remembers why a lock's requests fail. The lock sends one at a time.
type observedClient struct {
	db      *client.Client
	failure atomic.Pointer[error] // why no request has succeeded lately, or nil if the last one has
}

// Txn implements lock.Client.
func (c *observedClient) Txn(ctx context.Context, t client.Txn) (*client.TxnResult, error) {
	result, err := c.db.Txn(ctx, t)
	switch {
	case err == nil:
		c.failure.Store(nil)
	case nodeAnswered(err):
		c.failure.Store(&err)
	default:
		c.failure.CompareAndSwap(nil, &err)
	}
	return result, err
}
