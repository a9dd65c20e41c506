package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

func newKeysCommand() *cobra.Command {
	var sorted bool
	var limit int
	var separator string
	cmd := &cobra.Command{
		Use:        "keys [PREFIX]",
		Aliases:    []string{"ls"},
		SuggestFor: []string{"list", "scan"},
		Short:      "List keys, one per line",
		Long: `Keys lists the keys that start with PREFIX, one per line and unsorted by default.
--start, --end, --limit and --separator imply --sort.
Keys are written byte for byte; use -o json if they may contain line breaks.`,
		Example: `  thunderdb keys
  thunderdb keys session/ --sort
  thunderdb keys user/ --separator /
  thunderdb keys --start log/2025 --end log/2026 --limit 100
  thunderdb keys images/ -o json | jq -s 'map(.size) | add'`,
		Args: cobra.MaximumNArgs(1),
	}
	asJSON := addOutput(cmd)
	cmd.Flags().BoolVar(&sorted, "sort", false, "sort the keys bytewise; in memory unless a range or limit is given")
	cmd.Flags().IntVar(&limit, "limit", 0, "list at most `N` keys; 0 lists all")
	cmd.Flags().StringVar(&separator, "separator", "", "list one level: keys with `TEXT` after the prefix appear as their folder")
	scopeEnv(cmd, "separator")
	selected := addKeyRange(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if limit < 0 {
			return usageError{errors.New("--limit must not be negative")}
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			// A listing can have many short lines, so buffer the output.
			out := bufio.NewWriter(cmd.OutOrStdout())
			selected.Prefix = prefixOf(args)
			if separator != "" {
				children := c.Children(cmd.Context(), *selected, separator, limit)
				return errors.Join(printKeys(children, childPrinter(out, asJSON(), isTerminal(cmd.OutOrStdout()))), out.Flush())
			}
			keys := c.Keys(cmd.Context(), selected.Prefix)
			switch {
			case limit > 0 || selected.Start != "" || selected.End != "":
				keys = c.SortedKeys(cmd.Context(), *selected, limit)
			case sorted: // faster than sorted pages if all keys are wanted, and works with older nodes
				keys = sortKeys(keys)
			}
			return errors.Join(printKeys(keys, keyPrinter(out, asJSON(), isTerminal(cmd.OutOrStdout()))), out.Flush())
		})
	}
	return cmd
}

// addKeyRange adds the flags --start and --end.
func addKeyRange(cmd *cobra.Command) *client.KeyRange {
	r := new(client.KeyRange)
	cmd.Flags().StringVar(&r.Start, "start", "", "first `KEY` of a range")
	cmd.Flags().StringVar(&r.End, "end", "", "first `KEY` after the range")
	scopeEnv(cmd, "start", "end")
	return r
}

// printKeys prints keys until the first error.
func printKeys[T any](keys iter.Seq2[T, error], emit func(*T) error) error {
	for k, err := range keys {
		if err != nil {
			return err
		}
		if err := emit(&k); err != nil {
			return err
		}
	}
	return nil
}

// sortKeys reads all keys into memory, and yields them in byte order. If the listing fails, it yields only the
// error.
func sortKeys(keys iter.Seq2[client.KeyInfo, error]) iter.Seq2[client.KeyInfo, error] {
	return func(yield func(client.KeyInfo, error) bool) {
		var all []client.KeyInfo
		for k, err := range keys {
			if err != nil {
				yield(client.KeyInfo{}, err)
				return
			}
			all = append(all, k)
		}
		slices.SortFunc(all, func(a, b client.KeyInfo) int { return strings.Compare(a.RawKey(), b.RawKey()) })
		for _, k := range all {
			if !yield(k, nil) {
				return
			}
		}
	}
}

func keyPrinter(w io.Writer, asJSON, terminal bool) func(*client.KeyInfo) error {
	if asJSON {
		enc := json.NewEncoder(w)
		return func(k *client.KeyInfo) error { return enc.Encode(k) }
	}
	return func(k *client.KeyInfo) error {
		key := k.RawKey()
		if terminal { // Keep each key on one line.
			key = strings.ReplaceAll(key, "\n", `\n`)
		}
		_, err := io.WriteString(w, key+"\n")
		return err
	}
}

// childPrinter is keyPrinter for keys and folders. In JSON, a folder has no ETag or size.
func childPrinter(w io.Writer, asJSON, terminal bool) func(*client.Child) error {
	type markedFolder struct {
		client.Folder
		IsFolder bool `json:"folder"`
	}
	printKey := keyPrinter(w, asJSON, terminal)
	return func(c *client.Child) error {
		if asJSON && c.IsFolder {
			return json.NewEncoder(w).Encode(markedFolder{client.Folder{Key: c.Key, KeyB64: c.KeyB64}, true})
		}
		return printKey(&c.KeyInfo)
	}
}

// prefixOf returns the optional argument PREFIX.
func prefixOf(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}
