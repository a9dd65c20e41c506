package main

import (
	"errors"
	"fmt"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "delete KEY",
		Aliases:    []string{"del"},
		SuggestFor: []string{"rm", "remove"},
		Short:      "Delete a key; a missing key is not an error",
		Long: `Delete deletes KEY. With --prefix, --start or --end in place of KEY, it deletes
all matching keys, one by one, and prints their number. One of these flags must be on
the command line: their environment variables can only narrow its range.

None of them may be empty. To delete up to the last key, omit --end, and to delete all
keys, run thunderdb command FLUSHDB. Write a bound that resembles a flag with "=",
as in --start=-n.`,
		Example: `  thunderdb delete greeting
  thunderdb delete --prefix session/ --dry-run
  thunderdb delete --start log/2024 --end log/2025`,
	}
	consistency := addConsistency(cmd)
	selected := addKeyRange(cmd)
	annotate(cmd.Flag("start"), refusesFlagLike, "true")
	annotate(cmd.Flag("end"), refusesFlagLike, "true")
	cmd.Flags().StringVar(&selected.Prefix, "prefix", "", "delete all keys that start with `PREFIX`; its variable alone deletes nothing")
	dryRun := cmd.Flags().Bool("dry-run", false, "only count the keys of the prefix or range")
	cmd.Flags().Bool("yes", false, "no effect, because delete never asks for confirmation")
	cmd.Flag("yes").Hidden = true
	scopeEnv(cmd, "yes")
	refuseEmpty(cmd, "set no such limit.\nTo delete all keys of a database, run thunderdb command FLUSHDB, with the same --addr and --db before FLUSHDB",
		"prefix", "start", "end")
	var many, dryRunGiven bool
	// Args runs before the environment is read, so a variable alone never starts a mass deletion.
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		dryRunGiven = *dryRun // THUNDERDB_DRY_RUN does not apply to a single key
		many = cmd.Flags().Changed("prefix") || cmd.Flags().Changed("start") || cmd.Flags().Changed("end")
		if many {
			return nil
		}
		ignoreEmpty(cmd, "prefix", "start", "end")
		return cobra.ExactArgs(1)(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case many && len(args) > 0:
			return usageError{errors.New("KEY cannot be combined with --prefix, --start or --end")}
		case dryRunGiven && !many:
			return usageError{errors.New("a dry run needs --prefix, --start or --end")}
		case many && len(consistency()) > 0:
			return usageError{errors.New("ranges are always deleted at quorum; remove the consistency flags")}
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			if many {
				return deleteRange(cmd, c, *selected, *dryRun)
			}
			if err := checkKeyToDelete(cmd.Context(), c, args[0], consistency()); err != nil {
				return err
			}
			return c.Delete(cmd.Context(), args[0], consistency()...)
		})
	}
	return cmd
}

func deleteRange(cmd *cobra.Command, c *client.Client, r client.KeyRange, dryRun bool) error {
	count, err := c.DeleteRange(cmd.Context(), r, dryRun)
	if err != nil && (dryRun || count == 0) {
		return err
	}
	if count == 0 {
		err = checkRange(cmd.Context(), c, r, listerOf(cmd.Context(), c))
	}
	outcome := "deleted"
	if dryRun {
		outcome = "would be deleted"
	}
	_, printErr := fmt.Fprintln(cmd.OutOrStdout(), english.Plural(int(count), "key", ""), outcome)
	return errors.Join(err, printErr)
}
