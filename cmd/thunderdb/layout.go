package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/ring"
)

func newLayoutCommand() *cobra.Command {
	var yes bool
	var flags changeFlags
	cmd := &cobra.Command{
		Use:   "layout [grouped|scattered]",
		Short: "Show or change how replicas are placed",
		Long: `Layout prints the cluster's layout, or changes it while the cluster keeps serving. With
grouped, each node replicates to few others, which gives a large cluster more throughput.
With scattered, it replicates to all of them, so a rebalance moves less data.

A change shows how much data will be copied, then asks for confirmation. It returns once
the change is committed; follow the rebalance with thunderdb status.`,
		Example: "  thunderdb layout\n  thunderdb layout grouped",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return withClient(cmd, client.Options{}, func(c *client.Client) error { return showLayout(cmd, c) })
			}
			if _, err := ring.ParseLayout(args[0]); err != nil {
				return usageError{err}
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				return flags.run(cmd, c, client.TopologyChange{Layout: args[0]}, func(ctx context.Context) error {
					return changeLayout(ctx, cmd, c, args[0], yes)
				})
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "skip the confirmation")
	flags.addTo(cmd)
	return cmd
}

// showLayout prints the layout of the newest ring.
func showLayout(cmd *cobra.Command, c *client.Client) error {
	current, err := c.Ring(cmd.Context())
	if err != nil {
		return err
	}
	newest := cmp.Or(current.Next, current)
	if _, err := fmt.Fprintln(cmd.OutOrStdout(), newest.Layout); err != nil {
		return err
	}
	if len(newest.Ungrouped) > 0 {
		_, err = fmt.Fprintf(cmd.ErrOrStderr(), "Not grouped yet, for lack of space: %s. Run: thunderdb layout grouped\n",
			strings.Join(newest.Ungrouped, ", "))
	}
	return err
}

func changeLayout(ctx context.Context, cmd *cobra.Command, c *client.Client, layout string, yes bool) error {
	plan, err := c.PlanLayout(ctx, layout)
	if err != nil {
		return err
	}
	if err := confirmPlan(cmd, describeLayout(plan), layout, plan.Changes && !yes); err != nil {
		return err
	}
	if !plan.Changes {
		return nil
	}
	return c.SetLayout(ctx, layout)
}

// describeLayout says in words what a plan changes.
func describeLayout(p *client.LayoutPlan) string {
	if !p.Changes {
		return fmt.Sprintf("The layout is already %s.\n", p.To)
	}
	change := fmt.Sprintf("The layout changes from %s to %s.\n", p.From, p.To)
	if p.From == p.To {
		change = "The members that joined ungrouped will be grouped.\n"
	}
	if p.Moved == 0 {
		return change + "No data will move.\n"
	}
	return change + fmt.Sprintf("%s partition replicas will move: about %s to copy.\n", humanize.Comma(int64(p.Moved)), bytesOf(p.BytesToCopy))
}
