package main

// The commands in this file run the services `node` and `added` of docker-compose.yml.

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/added"
)

func newServeAddedCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "serve-added DIR -- [SERVE FLAGS]",
		Short:   "Run a node whose store is DIR/NAME, for docker-compose.yml",
		Example: "  docker compose run -d node",
		Hidden:  true,
		Args:    cobra.MinimumNArgs(1),
	}
	name := cmd.Flags().String("name", "", "node `NAME`, unique in the cluster (default: the host name)")
	service := cmd.Flags().String("scaled-service", "", "Compose `SERVICE` whose scaled containers take over members of the cluster at --addr")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		scaled := *name == "" && *service != "" && added.InService(cmd.Context(), *service)
		if *name == "" {
			if *name, err = os.Hostname(); err != nil {
				return fmt.Errorf("get the host name: %w", err)
			}
		}
		if !isFileName(*name) {
			return usageError{fmt.Errorf("--name %q: want a name that is also valid for a directory", *name)}
		}
		return withAddedNodes(cmd, args, func(nodes added.Nodes) error {
			if scaled {
				return nodes.RunScaled(cmd.Context(), *name)
			}
			return nodes.RunOneOff(cmd.Context(), *name)
		})
	}
	return cmd
}

func isFileName(name string) bool {
	return name != "." && filepath.IsLocal(name) && filepath.Base(name) == name
}

func newResumeAddedCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "resume-added DIR -- [SERVE FLAGS]",
		Short: "Run the members whose stores are in DIR, for docker-compose.yml",
		Long: `Resume-added runs a node for each store in DIR that belongs to a member of the cluster at
--addr and is not in use. It tries each store once, so a node that is stopped later stays
stopped. It runs until it is interrupted, even if there is no such store.`,
		Example: "  docker compose up",
		Hidden:  true,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withAddedNodes(cmd, args, func(nodes added.Nodes) error { return nodes.Resume(cmd.Context()) })
		},
	}
}

// withAddedNodes calls run for the directory and the flags of serve in args.
func withAddedNodes(cmd *cobra.Command, args []string, run func(added.Nodes) error) error {
	token, err := nodeTokenOf(cmd)
	if err != nil {
		return err
	}
	seeds, err := clientPerAddr(cmd)
	defer func() {
		for _, seed := range seeds {
			seed.Close()
		}
	}()
	if err != nil {
		return err
	}
	cluster := &composeCluster{seeds: seeds, flags: args[1:], sharedLog: cmd.Name() == "resume-added", stderr: cmd.ErrOrStderr()}
	return run(added.Nodes{Dir: args[0], Token: token, Cluster: cluster})
}
