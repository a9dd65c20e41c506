package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/server"
)

func newReplicasCommand() *cobra.Command {
	var yes bool
	var flags changeFlags
	cmd := &cobra.Command{
		Use:   "replicas N",
		Short: "Change the replication factor",
		Long: fmt.Sprintf(`Replicas sets the replication factor, 1 to %d, while the cluster keeps serving. It shows
how much data will be copied or dropped and the resulting fault tolerance, then asks for
confirmation. It returns once the change is committed; follow the rebalance with
thunderdb status.`, server.MaxReplicas),
		Example: "  thunderdb replicas 5",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := strconv.Atoi(args[0])
			if err != nil || n < 1 || n > server.MaxReplicas {
				return usageError{fmt.Errorf("%q replicas: want 1 to %d", args[0], server.MaxReplicas)}
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				return flags.run(cmd, c, client.TopologyChange{Replicas: n}, func(ctx context.Context) error {
					return changeReplicas(ctx, cmd, c, n, yes)
				})
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "skip the confirmation")
	flags.addTo(cmd)
	return cmd
}

func changeReplicas(ctx context.Context, cmd *cobra.Command, c *client.Client, replicas int, yes bool) error {
	plan, err := c.PlanReplicas(ctx, replicas)
	if err != nil {
		return err
	}
	changes := plan.From != plan.To
	if err := confirmPlan(cmd, describe(plan), strconv.Itoa(plan.To), changes && !yes); err != nil || !changes {
		return err
	}
	return c.SetReplicas(ctx, replicas)
}

// confirmPlan shows the text of a plan. With mustAsk, the user has to type answer to go on.
func confirmPlan(cmd *cobra.Command, text, answer string, mustAsk bool) error {
	out := cmd.ErrOrStderr()
	if mustAsk {
		if isTerminal(cmd.InOrStdin()) {
			return ask(cmd, text, answer)
		}
		defer func() { _, _ = io.WriteString(out, text) }() // Show the plan before the error is printed.
		return usageError{errors.New("cannot ask for confirmation without a terminal, so nothing was changed: pass --yes")}
	}
	_, err := io.WriteString(out, fit(out, text))
	return err
}

// describe explains a change of the replication factor for the confirmation prompt.
func describe(p *client.ReplicasPlan) string {
	if p.From == p.To {
		return fmt.Sprintf("The replication factor is already %d.\n", p.To)
	}
	lines := []string{fmt.Sprintf("The replication factor changes from %d to %d.", p.From, p.To)}
	if p.Copies < p.To {
		lines = append(lines, fmt.Sprintf("There %s %s, so each key has %s until more join.", english.PluralWord(p.Members, "is", "are"), english.Plural(p.Members, "member", ""), english.Plural(p.Copies, "replica", "")))
	}
	if p.Made > 0 {
		lines = append(lines, fmt.Sprintf("%s partition replicas will be created: about %s to copy.", humanize.Comma(int64(p.Made)), bytesOf(p.BytesToCopy)))
	}
	if p.Dropped > 0 {
		lines = append(lines, fmt.Sprintf("%s partition replicas will be dropped: about %s freed.", humanize.Comma(int64(p.Dropped)), bytesOf(p.BytesToFree)))
	}
	risk := "Afterwards, losing any member loses the writes that it holds."
	if p.Spare > 0 {
		risk = fmt.Sprintf("Afterwards, acknowledged writes survive the loss of %s; %s may be down with all keys available.",
			english.Plural(p.Spare, "member", ""), noneOr(p.Absent))
	}
	return strings.Join(append(lines, risk), "\n") + "\n"
}

func noneOr(n int) string {
	if n == 0 {
		return "none"
	}
	return strconv.Itoa(n)
}
