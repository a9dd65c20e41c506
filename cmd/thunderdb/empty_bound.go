package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

// An empty bound is no bound, and scripts may rely on that. But it is also what an unset shell variable
// gives, so commands that destroy data say what it selects.

// emptyBoundWarning returns a line of warning if any of the flags is given but empty, and otherwise "".
func emptyBoundWarning(cmd *cobra.Command, selection string, flags ...string) string {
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
	verb := english.PluralWord(len(empty), "is", "are")
	return fmt.Sprintf("warning: %s %s empty, so this selects %s\n", english.WordSeries(empty, "and"), verb, selection)
}

// describeRange says in words which keys a range selects.
func describeRange(r client.KeyRange) string {
	parts := []string{"all keys"}
	if r.Prefix != "" {
		parts = append(parts, fmt.Sprintf("that begin with %q", r.Prefix))
	}
	switch {
	case r.Start != "" && r.End != "":
		parts = append(parts, fmt.Sprintf("from %q up to but not including %q", r.Start, r.End))
	case r.Start != "":
		parts = append(parts, fmt.Sprintf("from %q to the last key", r.Start))
	case r.End != "":
		parts = append(parts, fmt.Sprintf("from the first key up to but not including %q", r.End))
	}
	return strings.Join(parts, " ")
}
