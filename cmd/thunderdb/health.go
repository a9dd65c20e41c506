package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

func newHealthCommand() *cobra.Command {
	probe := &choice{value: "startup", words: []string{"startup", "ready", "live"}}
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check one node, for container health checks",
		Long: `Health is for supervisors that restart unhealthy nodes, such as a container's HEALTHCHECK.
It exits with 0 once the node has joined and holds all its replicas, and from then on as
long as the node responds. Failures of other nodes or the network are only reported on
standard error, because a restart would not fix them. Otherwise it prints the reason and
exits with 1.

To check the whole cluster before restarting a node, use thunderdb status.`,
		Example: "  thunderdb health --addr 127.0.0.1:8080 && echo started",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			timeout := 3 * time.Second
			if probe.value == "live" { // A failure kills the node, which may only be short of CPU time.
				timeout = 20 * time.Second
			}
			return withClient(cmd, client.Options{Timeout: timelimit.Of(timeout)}, func(c *client.Client) error {
				switch probe.value {
				case "ready":
					return c.Ready(cmd.Context())
				case "live":
					_, err := c.Document(cmd.Context(), "/livez")
					return err
				}
				if err := c.Started(cmd.Context()); err != nil {
					return err
				}
				if err := c.Ready(cmd.Context()); err != nil {
					cmd.PrintErrf("thunderdb: the node needs no restart, but is %v\n", err)
				}
				return nil
			})
		},
	}
	cmd.Flags().Var(probe, "probe", "check /startupz, /readyz or /livez, for probes that cannot present a client certificate themselves")
	return cmd
}
