package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newAddCommand() *cobra.Command {
	var consistency func() []client.Option
	cmd := &cobra.Command{
		Use:        "add KEY [NUMBER]",
		SuggestFor: []string{"incr", "increment"},
		Short:      "Atomically increment a counter and print its new value",
		Long:       "Add adds NUMBER (default 1) to the integer stored at KEY. A missing key counts as 0.",
		Example:    "  thunderdb add visits\n  thunderdb add stock -2",
		Args:       cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			n := int64(1)
			if len(args) == 2 {
				var err error
				if n, err = strconv.ParseInt(args[1], 10, 64); err != nil {
					return usageError{fmt.Errorf("%q: want a 64-bit integer", args[1])}
				}
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				sum, err := c.Add(cmd.Context(), args[0], n, consistency()...)
				if err != nil {
					return err
				}
				_, err = fmt.Fprintln(cmd.OutOrStdout(), sum)
				return err
			})
		},
	}
	consistency = addConsistency(cmd)
	return cmd
}
