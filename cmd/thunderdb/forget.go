package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

// forceWarning is shown before a forced removal. %s is the member's name.
const forceWarning = `Force-removing %s also removes all other members that are down. If they are a
majority, or too few replicas are left to have every write:

  - writes that only they acknowledged are lost;
  - the remaining members start a new generation of the cluster, which a removed
    node can join only with an empty store.

If those members may come back, wait for them instead. thunderdb status lists
them.
`

func newForgetCommand() *cobra.Command {
	var force, yes bool
	cmd := &cobra.Command{
		Use:   "forget NAME",
		Short: "Remove a member that is down and will not come back",
		Long: `Forget removes a member that is down. It returns once the removal is committed;
the other members then rebuild its replicas, as thunderdb status shows. To
decommission a member that is up, use thunderdb leave.

The removal is refused unless the members that are up are a majority and have
every acknowledged write. --force overrides this and removes all members that
are down, after asking for confirmation.`,
		Example: `  thunderdb forget n3
  thunderdb forget n3 --force`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeLost,
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return usageError{errors.New("the NAME is empty")}
			}
			if force && !yes {
				if err := confirmForce(cmd, args[0]); err != nil {
					return err
				}
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				return c.Forget(cmd.Context(), args[0], force)
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove all members that are down, even if acknowledged writes may be lost")
	cmd.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	return cmd
}

// confirmForce says what may be lost and asks whether to go on, on a terminal.
func confirmForce(cmd *cobra.Command, name string) error {
	if !isTerminal(cmd.InOrStdin()) {
		return usageError{errors.New("--force may lose data, and there is no terminal for confirmation: add --yes")}
	}
	return ask(cmd, fmt.Sprintf(forceWarning, name), name)
}
