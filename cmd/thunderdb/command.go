package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newDataCommand() *cobra.Command {
	var consistency func() []client.Option
	var fromStdin bool
	cmd := &cobra.Command{
		Use:        "command [flags] NAME [ARG...]",
		SuggestFor: []string{"redis", "eval"},
		Short:      "Run a Redis data command and print its reply as JSON",
		Long: `Command runs a Redis data command over HTTP and prints its reply as JSON.
Flags must come before NAME: everything after it is passed to the command.`,
		Example: `  thunderdb command HSET user:1 name Ada
  thunderdb command ZRANGE scores -inf +inf BYSCORE WITHSCORES
  thunderdb command --stdin HSET user:1 photo < ada.png`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkNoLateFlags(cmd, args); err != nil {
				return err
			}
			return withClient(cmd, client.Options{}, func(c *client.Client) error {
				if fromStdin {
					last, err := readStreamValue(cmd.InOrStdin(), "standard input", `for an empty argument, pass "" without --stdin`)
					if err != nil {
						return err
					}
					args = append(args, string(last))
				}
				reply, err := c.Command(cmd.Context(), databaseOf(cmd), args, consistency()...)
				if err != nil {
					return err
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\n", reply)
				return err
			})
		},
	}
	cmd.Flags().SetInterspersed(false) // -inf is an argument
	cmd.Flags().BoolVar(&fromStdin, "stdin", false, "read the last argument from standard input, which must not be empty")
	consistency = addConsistency(cmd)
	return cmd
}

// checkNoLateFlags keeps a trailing --addr or --token from being stored as data on the default node.
func checkNoLateFlags(cmd *cobra.Command, args []string) error {
	for _, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		if name, ok := strings.CutPrefix(flag, "--"); ok && cmd.ArgsLenAtDash() < 0 && cmd.Flags().Lookup(name) != nil {
			return usageError{fmt.Errorf("put %s before %s; to pass it as data, put -- before %[2]s", flag, args[0])}
		}
	}
	return nil
}
