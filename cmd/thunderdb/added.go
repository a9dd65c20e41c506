package main

// This file runs the nodes that users add to the cluster of docker-compose.yml. Compose does not
// recreate the container of a `run`, so these nodes share a volume, with a store for each name:
//
//   - serve-added runs a new node in the container of `docker compose run node`.
//   - resume-added is a service that `docker compose up` starts; see added_resume.go.
//   - The disk store's lock keeps a node from running twice.
//   - A node that has left the cluster deletes its store.

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
)

// addedNodes is the directory of the added nodes' stores, and the flags of serve that they share.
type addedNodes struct {
	dir   string
	flags []string
}

func newServeAddedCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "serve-added DIR -- [SERVE FLAGS]",
		Short:   "Run a node whose store is DIR/NAME, for docker-compose.yml",
		Example: "  docker compose run -d node",
		Hidden:  true,
		Args:    cobra.MinimumNArgs(1),
	}
	name := cmd.Flags().String("name", "", "node `NAME`, unique in the cluster (default: the host name)")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if *name == "" {
			if *name, err = os.Hostname(); err != nil {
				return fmt.Errorf("get the host name: %w", err)
			}
		}
		if !isFileName(*name) {
			return usageError{fmt.Errorf("--name %q: want a name that is also valid for a directory", *name)}
		}
		return addedNodes{dir: args[0], flags: args[1:]}.serve(cmd.Context(), *name, cmd.ErrOrStderr())
	}
	return cmd
}

func isFileName(name string) bool {
	return name != "." && filepath.IsLocal(name) && filepath.Base(name) == name
}

// serve runs a node as the serve command does, until ctx is done or the node has left the cluster.
func (a addedNodes) serve(ctx context.Context, name string, log io.Writer, flags ...string) error {
	store := filepath.Join(a.dir, name)
	root := newRootCommand()
	root.SetArgs(slices.Concat([]string{"serve"}, a.flags, flags, []string{"--name=" + name, "--store=disk:" + store}))
	root.SetErr(log)
	if err := root.ExecuteContext(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if err := os.RemoveAll(store); err != nil {
		return fmt.Errorf("delete the store of %s, which has left the cluster: %w", name, err)
	}
	return nil
}
