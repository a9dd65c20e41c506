package main

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newExplainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "explain KEY",
		SuggestFor: []string{"where", "locate"},
		Short:      "Show a key's partition and the state of its replicas",
		Example: `  thunderdb explain greeting
  thunderdb explain greeting -o json`,
		Args: cobra.ExactArgs(1),
	}
	asJSON := addOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			e, err := c.Explain(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if asJSON() {
				return writeJSON(cmd.OutOrStdout(), e)
			}
			return writeExplanation(cmd.OutOrStdout(), e)
		})
	}
	return cmd
}

func writeExplanation(w io.Writer, e *client.Explanation) error {
	place := fmt.Sprintf("key %q is in partition %d, owned by %s under ring version %d", e.RawKey(), e.Partition, e.Owner, e.RingVersion)
	lines := append([]string{place}, executorLine(e.Executor, e.ExecutorState, strconv.Itoa(e.Journal))...)
	if _, err := fmt.Fprint(w, strings.Join(lines, "\n"), "\n\n"); err != nil {
		return err
	}
	rows := [][]string{{"REPLICA", "HTTP", "ALIVE", "STATE", "VERSION"}}
	for _, r := range e.Replicas {
		alive := "no"
		if r.Alive {
			alive = "yes"
		}
		version := dash(r.Version)
		if r.Written != nil {
			version += ", written " + ago(*r.Written, time.Now())
		}
		rows = append(rows, []string{r.Name, r.Addr, alive, r.State, version})
	}
	return table(w, rows)
}

// dash returns s, or "-" as a placeholder for an empty table cell.
func dash(s string) string { return cmp.Or(s, "-") }
