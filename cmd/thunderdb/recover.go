package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	recoverPoll = 500 * time.Millisecond
	// recoverGrace is how long errors and missing members are attributed to restarting nodes.
	recoverGrace = 15 * time.Second
)

func newRecoverCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue from the remaining keys after stores lost data",
		Long: `Recover puts the remaining keys back into service after too many stores were
rolled back, emptied or damaged for the cluster to rebuild them automatically.
Run it once, against any node, when thunderdb status asks for it. If only some
partitions are damaged, it touches no others.

Nodes that have returned with an empty store get their places back. Start all
that you can first, so that the survivors need no more space.

The newest surviving version of each key wins. Writes and deletes that no store
has any more stay lost. Recover deletes nothing, and does nothing on a healthy
cluster. It returns when the replicas are reconciled.`,
		Example: `  thunderdb recover`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				state, err := runRecovery(cmd, c, force)
				if err != nil {
					return err
				}
				_, err = fmt.Fprint(cmd.OutOrStdout(), headline(state))
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "continue without members that are down; data that only they hold may be lost")
	return cmd
}

// runRecovery drives a recovery to its end, and prints each step once.
func runRecovery(cmd *cobra.Command, c *client.Client, force bool) (*client.Cluster, error) {
	ctx := cmd.Context()
	var progressed time.Time
	shown := map[string]bool{}
	for {
		state, err := recoveryStep(ctx, c, force)
		switch {
		case err == nil && (progressed.IsZero() || state.Settled):
			return state, nil
		case err == nil && !needsRepair(state):
			progressed = time.Now()
		case errors.Is(err, client.ErrBusy):
			progressed = time.Now()
			if step := (*client.Problem)(nil); errors.As(err, &step) && !shown[step.Detail] {
				shown[step.Detail] = true
				cmd.PrintErrln(step.Detail)
			}
		case time.Since(progressed) > recoverGrace:
			return state, err
		}
		if !sleep.For(ctx, recoverPoll) {
			return nil, ctx.Err()
		}
	}
}

// recoveryStep returns the cluster's state once there is nothing to recover and all keys are served.
func recoveryStep(ctx context.Context, c *client.Client, force bool) (*client.Cluster, error) {
	if err := c.Recover(ctx, force); err != nil {
		return nil, err
	}
	state, err := c.Cluster(ctx)
	if err == nil && state.State == client.StateDown {
		return nil, errors.New(strings.TrimSpace(headline(state)))
	}
	return state, err
}

// needsRepair reports whether a member cannot take part in reconciling the replicas.
func needsRepair(state *client.Cluster) bool {
	return slices.ContainsFunc(state.Members, func(m client.Member) bool {
		return m.Status == "down" || m.Trouble != "" || m.Lacks != ""
	})
}
