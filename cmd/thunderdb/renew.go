package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newRenewCommand() *cobra.Command {
	var ttl time.Duration
	var consistency func() []client.Option
	cmd := &cobra.Command{
		Use:        "renew KEY --ttl DURATION",
		SuggestFor: []string{"expire", "touch", "keepalive"},
		Short:      "Give a key a new time to live, and keep its value",
		Long:       "Renew makes KEY expire after --ttl from now. If KEY is missing or has expired, the exit code is 3.",
		Example:    "  thunderdb renew services/api/10.0.0.7 --ttl 30s",
		Args:       cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if ttl <= 0 {
				return usageError{errors.New("--ttl is required, and must be above 0")}
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				_, err := c.Renew(cmd.Context(), args[0], ttl, consistency()...)
				return err
			})
		},
	}
	addTTL(cmd, &ttl)
	consistency = addConsistency(cmd)
	return cmd
}
