package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newPlanCommand() *cobra.Command {
	var replace string
	cmd := &cobra.Command{
		Use:        "plan [NAME [SETTING=VALUE]...]...",
		SuggestFor: []string{"preview"},
		Short:      "Preview a join, or a new weight or zone",
		Long: `Plan shows what would move if nodes were started with the given settings, how full each
store would get, and how many failures the cluster would then tolerate. It changes
nothing, and exits with 1 if the change does not fit.

A NAME that is not a member joins. The settings are weight, zone and capacity, which is
the space that the node's store can use. The plan includes the nodes that are waiting to
join, and pending weights and zones.

To preview leave, forget, replicas or layout, pass --dry-run to that command.`,
		Example: `  thunderdb plan n4 capacity=100GiB
  thunderdb plan n1 zone=a n2 zone=b n3 zone=c weight=2
  thunderdb plan n5 capacity=100GiB --replace n3`,
		Args: cobra.ArbitraryArgs,
	}
	asJSON := addOutput(cmd)
	cmd.Flags().StringVar(&replace, "replace", "", "`NAME` of a member that is down, which the new nodes replace")
	scopeEnv(cmd, "replace")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		nodes, err := parseNodeSettings(args)
		if err != nil {
			return usageError{err}
		}
		if replace != "" && len(nodes) == 0 {
			return usageError{errors.New("--replace needs the NAME of the new node")}
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			plan, err := c.Plan(cmd.Context(), client.TopologyChange{Forget: replace, Nodes: nodes})
			if err != nil {
				return err
			}
			if asJSON() {
				err = writeJSON(cmd.OutOrStdout(), plan)
			} else {
				err = writePlan(cmd.OutOrStdout(), plan)
			}
			if err != nil || plan.Fits {
				return err
			}
			return errors.New(doesNotFit + plan.Shortage)
		})
	}
	return cmd
}

// parseNodeSettings parses names that are each followed by their settings.
func parseNodeSettings(args []string) ([]client.NodeSettings, error) {
	var nodes []client.NodeSettings
	for _, arg := range args {
		setting, value, isSetting := strings.Cut(arg, "=")
		switch {
		case !isSetting:
			nodes = append(nodes, client.NodeSettings{Name: arg})
		case len(nodes) == 0:
			return nil, fmt.Errorf("%q: name the node before its settings", arg)
		default:
			if err := setNodeSetting(&nodes[len(nodes)-1], setting, value); err != nil {
				return nil, fmt.Errorf("%q: %w", arg, err)
			}
		}
	}
	return nodes, nil
}

func setNodeSetting(n *client.NodeSettings, setting, value string) error {
	switch setting {
	case "zone":
		n.Zone = &value
	case "capacity":
		return (*byteSize)(&n.Capacity).Set(value)
	case "weight":
		weight, err := strconv.Atoi(value)
		if err != nil || weight < 1 {
			return errors.New("want an integer of at least 1")
		}
		n.Weight = weight
	default:
		return errors.New("unknown setting: want weight, zone or capacity")
	}
	return nil
}
