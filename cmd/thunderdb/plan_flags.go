package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

const doesNotFit = "the change does not fit: "

// changeFlags holds the flags that the commands for topology changes share.
type changeFlags struct{ dryRun, ignoreSpace bool }

func (f *changeFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "change nothing; show what would move, how full each store would get, and the failures then tolerated")
	cmd.Flags().BoolVar(&f.ignoreSpace, "ignore-space", false, "start the change even if a store lacks the space for it")
	scopeEnv(cmd, "dry-run", "ignore-space")
}

// run previews a change. Unless this is a dry run or the change does not fit, it then calls apply.
func (f *changeFlags) run(cmd *cobra.Command, c *client.Client, change client.TopologyChange, apply func(context.Context) error) error {
	ctx := cmd.Context()
	plan, err := c.Plan(ctx, change)
	switch {
	case err == nil:
		err = f.review(cmd, plan, change)
	case !f.dryRun:
		err = nil // The server checks the change itself, and apply reports why it is refused.
	}
	if err != nil || f.dryRun {
		return err
	}
	if f.ignoreSpace {
		ctx = client.IgnoreSpace(ctx)
	}
	return apply(ctx)
}

// review prints what the user has to know of a plan, and returns an error if the change must not begin.
func (f *changeFlags) review(cmd *cobra.Command, plan *client.Plan, change client.TopologyChange) (err error) {
	switch {
	case f.dryRun:
		err = writePlan(cmd.OutOrStdout(), plan)
	case plan.Fits:
		err = writeWarnings(cmd.ErrOrStderr(), plan.Warnings...)
	default:
		err = writePlan(cmd.ErrOrStderr(), plan)
	}
	// The server does not refuse a forced removal that ends an outage.
	serverDecides := change.Force && !f.dryRun
	switch {
	case err != nil || plan.Fits:
		return err
	case f.ignoreSpace || serverDecides:
		return writeWarnings(cmd.ErrOrStderr(), doesNotFit+plan.Shortage)
	}
	return fmt.Errorf("%s%s\nNothing was changed. Add space or a node with the same kind of --store, or delete keys; to start anyway, pass --ignore-space", doesNotFit, plan.Shortage)
}
