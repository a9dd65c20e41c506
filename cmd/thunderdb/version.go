package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/server"
)

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this binary (also --version)",
		Example: "  thunderdb version",
		Args:    cobra.NoArgs,
		RunE:    printVersion,
	}
}

// versionFlag has no environment variable: deployments often set THUNDERDB_VERSION themselves.
const versionFlag = "version"

// addVersionFlag makes thunderdb --version the same as thunderdb version.
func addVersionFlag(root *cobra.Command) {
	asked := root.Flags().Bool(versionFlag, false, "print the version")
	otherwise := root.RunE
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *asked {
			return printVersion(cmd, args)
		}
		return otherwise(cmd, args)
	}
}

func printVersion(cmd *cobra.Command, _ []string) error {
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "thunderdb %s %s %s/%s\n",
		server.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}
