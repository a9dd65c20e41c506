package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newCancelCommand() *cobra.Command {
	return &cobra.Command{
		Use:        "cancel",
		SuggestFor: []string{"abort", "undo", "recommission"},
		Short:      "Undo the rebalance in progress",
		Long: `Cancel undoes a leave, a join, or a change of the replication factor, layout, weights
or zones while its data is still being copied. No write is lost, and the partial copies are
deleted. A node that was leaving remains a member, and nodes that were joining exit.
In Compose and Kubernetes they stay idle instead, because a restart makes them join again.

The removal of a member that is down cannot be undone. If it lacks space, add a node
with the same kind of --store.`,
		Example: "  thunderdb cancel",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				result, err := c.CancelRebalance(cmd.Context())
				if err != nil {
					return err
				}
				lines := append([]string{"The rebalance is cancelled."}, result.Effects...)
				_, err = fmt.Fprintln(cmd.OutOrStdout(), strings.Join(lines, "\n"))
				return err
			})
		},
	}
}
