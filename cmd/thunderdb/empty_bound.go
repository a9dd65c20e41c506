package main

import (
	"fmt"
	"os"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
)

// An empty bound is what an unset shell variable gives. It would set no limit, so a deletion refuses it.

// checkBounds returns an error if a bound or the prefix of a deletion is given but empty.
func checkBounds(cmd *cobra.Command) error {
	empty := describeEmpty(cmd, "prefix", "start", "end")
	if empty == "" {
		return nil
	}
	return usageError{fmt.Errorf("%s; is a shell variable unset? If a bound or prefix should set no limit, omit it.\n"+
		"To delete all keys of a database, run thunderdb command FLUSHDB, with the same --addr and --db before FLUSHDB", empty)}
}

// describeEmpty returns a clause that names those of the flags or their variables that are given but empty, or "" if
// none is.
func describeEmpty(cmd *cobra.Command, flags ...string) string {
	var empty []string
	for _, name := range flags {
		f := cmd.Flag(name)
		if f.Value.String() != "" {
			continue
		}
		if f.Changed {
			empty = append(empty, "--"+name)
		} else if _, isSet := os.LookupEnv(envName(f)); isSet {
			empty = append(empty, envName(f))
		}
	}
	if len(empty) == 0 {
		return ""
	}
	return english.WordSeries(empty, "and") + " " + english.PluralWord(len(empty), "is", "are") + " empty"
}
