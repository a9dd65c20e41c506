package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

// forceWarning is shown before a forced removal, with the member's name and the result of describeLoss.
const forceWarning = `If the members that are down still have their disks or volumes, start them
instead: that loses nothing. thunderdb status lists them.

Force-removing %s also removes all other members that are down. If they are a
majority, or too few replicas are left to have every write:

  - keys and writes that only they hold are lost;
  - the remaining members start a new generation of the cluster, which a removed
    node can join only with an empty store.
%s`

func newForgetCommand() *cobra.Command {
	var force, yes bool
	var flags changeFlags
	cmd := &cobra.Command{
		Use:   "forget NAME",
		Short: "Remove a member that is down and will not come back",
		Long: `Forget removes a member that is down. It returns once the removal is committed;
the other members then rebuild its replicas, as thunderdb status shows. To
decommission a member that is up, use thunderdb leave.

The removal is refused unless the members that are up are a majority and have
every acknowledged write. --force overrides this and removes all members that
are down, after asking for confirmation. The removal is also refused if the
other members lack the space for the data, unless --ignore-space is given.`,
		Example: `  thunderdb forget n3
  thunderdb forget n3 --force`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeLost,
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return usageError{errors.New("the NAME is empty")}
			}
			confirm := force && !yes && !flags.dryRun
			if confirm && !isTerminal(cmd.InOrStdin()) {
				return usageError{errors.New("--force may lose data, and there is no terminal for confirmation: add --yes")}
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				return flags.run(cmd, c, client.TopologyChange{Forget: args[0], Force: force}, func(ctx context.Context) error {
					if confirm {
						if err := confirmForce(cmd, c, args[0]); err != nil {
							return err
						}
					}
					return c.Forget(ctx, args[0], force)
				})
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove all members that are down, even if acknowledged writes may be lost")
	cmd.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	flags.addTo(cmd)
	return cmd
}

// confirmForce says what may be lost and asks whether to go on.
func confirmForce(cmd *cobra.Command, c *client.Client, name string) error {
	state, err := c.Cluster(cmd.Context())
	if err != nil {
		return err
	}
	ring, err := c.Ring(cmd.Context())
	if err != nil {
		return err
	}
	return ask(cmd, fmt.Sprintf(forceWarning, name, describeLoss(state, ring)), name)
}

// describeLoss returns a paragraph on the keys whose replicas are all down, or "" if there are none.
func describeLoss(state *client.Cluster, ring *client.Ring) string {
	survives := func(at int) bool {
		m := state.Member(ring.Members[at].Name)
		return m != nil && m.Status != "down"
	}
	lost := 0
	for _, replicas := range ring.Table {
		if !slices.ContainsFunc(replicas, survives) {
			lost++
		}
	}
	if lost == 0 {
		return ""
	}
	return fmt.Sprintf("\nAbout %d%% of the keys WILL BE LOST: all of their replicas are down.\n", max(1, 100*lost/len(ring.Table)))
}
