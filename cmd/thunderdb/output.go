package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

// addOutput adds the -o flag to cmd. After the flags are parsed, the returned function reports whether JSON was
// requested.
func addOutput(cmd *cobra.Command) func() bool {
	c := &choice{value: "text", words: []string{"text", "json"}}
	cmd.Flags().VarP(c, "output", "o", "output format")
	return func() bool { return c.value == "json" }
}

// writeJSON prints doc as indented JSON.
func writeJSON(w io.Writer, doc any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(doc)
}

// table prints rows of cells in columns as wide as their widest cell.
func table(w io.Writer, rows [][]string) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		// A tabwriter keeps its first error, and Flush returns it.
		_, _ = fmt.Fprintln(tw, strings.Join(row, "\t"))
	}
	return tw.Flush()
}
