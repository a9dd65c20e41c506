package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/listfilter"
)

func newKeysCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "keys [PREFIX]",
		Aliases:    []string{"ls"},
		SuggestFor: []string{"list", "scan"},
		Short:      "List keys, one per line",
		Long: `Keys lists the keys that start with PREFIX, one per line and unsorted by default.
--start, --end, --limit, --separator and --reverse imply --sort.
Keys and values are written byte for byte; use -o json if they may contain line breaks.`,
		Example: `  thunderdb keys
  thunderdb keys session/ --sort
  thunderdb keys session/ --count
  thunderdb keys config/ --values
  thunderdb keys --match 'user/*/email'
  thunderdb keys user/ --separator /
  thunderdb keys --start log/2025 --end log/2026 --limit 100
  thunderdb keys log/ --reverse --limit 20
  thunderdb keys images/ -o json | jq -s 'map(.size) | add'`,
		Args: cobra.MaximumNArgs(1),
	}
	asJSON := addOutput(cmd)
	l := keyListing{selected: addKeyRange(cmd)}
	cmd.Flags().BoolVar(&l.sorted, "sort", false, "sort the keys bytewise; in memory unless a range, a limit or --values is given")
	cmd.Flags().BoolVar(&l.selected.Reverse, "reverse", false, "list the same keys in descending order")
	cmd.Flags().IntVar(&l.limit, "limit", 0, "list at most `N` keys; 0 lists all")
	cmd.Flags().StringArrayVar(&l.separators, "separator", nil, "list one level: keys with `TEXT` after the prefix appear as their folder; may be repeated")
	cmd.Flags().StringVar(&l.selected.Prefix, "prefix", "", "list the keys that start with `PREFIX`, like the argument")
	cmd.Flags().StringVar(&l.pattern, "match", "", "list only keys that match the whole glob `PATTERN`, with *, [a-z] and ? for one byte")
	cmd.Flags().BoolVar(&l.values, "values", false, "print a tab and the value after each key; a collection is JSON")
	cmd.Flags().BoolVar(&l.counts, "count", false, "print only the number of keys")
	scopeEnv(cmd, "separator", "prefix", "match", "values", "reverse", "count")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		l.separators = separatorsInEffect(l.separators)
		switch {
		case l.limit < 0:
			return usageError{errors.New("--limit must not be negative")}
		case len(args) > 0 && originOf(cmd.Flag("prefix")) == fromCommandLine:
			return usageError{errors.New("give the prefix as PREFIX or with --prefix, not both")}
		case l.pattern != "" && len(l.separators) > 0:
			return usageError{errors.New("--match cannot be combined with --separator, which skips the keys in folders; use a prefix")}
		case l.selected.Reverse && !l.sorted && originOf(cmd.Flag("sort")) == fromCommandLine:
			return usageError{errors.New("--reverse sorts the keys, so it cannot be combined with --sort=false")}
		case l.counts && (l.limit > 0 || l.values || len(l.separators) > 0):
			return usageError{errors.New("--count counts all selected keys and prints none, so it cannot be combined with --limit, --values or --separator")}
		case len(args) > 0:
			l.selected.Prefix = args[0]
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			// A listing can have many short lines, so buffer the output.
			out := bufio.NewWriter(cmd.OutOrStdout())
			err := errors.Join(l.print(cmd, c, out, asJSON()), out.Flush(), l.omitted)
			if err == nil && l.printed == 0 {
				return checkRange(cmd.Context(), c, *l.selected, listerOf(cmd.Context(), c))
			}
			return err
		})
	}
	return cmd
}

// separatorsInEffect returns the distinct values of --separator that are not empty.
func separatorsInEffect(given []string) []string {
	var separators []string
	for _, separator := range given {
		if separator != "" && !slices.Contains(separators, separator) {
			separators = append(separators, separator)
		}
	}
	return separators
}

// keyListing is one run of keys.
type keyListing struct {
	selected               *client.KeyRange
	separators             []string
	pattern                string
	limit                  int
	sorted, values, counts bool

	printed int   // It counts the entries that were printed, or counted.
	omitted error // It names a key whose value was not printed.
}

// print writes the listing to out.
func (l *keyListing) print(cmd *cobra.Command, c *client.Client, out io.Writer, asJSON bool) error {
	ctx := cmd.Context()
	terminal := isTerminal(cmd.OutOrStdout())
	printValue := l.valuePrinter(out, asJSON, terminal)
	r := *l.selected
	limit := l.limit
	if l.pattern != "" {
		ctx = listfilter.Match(ctx, l.pattern)
		limit = 0 // A page's limit counts the keys that the node examines, not the matches.
	}
	if l.counts {
		return l.printCount(ctx, c, out, asJSON)
	}
	if len(l.separators) > 0 {
		ctx = listfilter.WithSeparators(ctx, l.separators[1:])
		if l.values {
			return printKeys(l, levelWithValues(ctx, c, r, l.separators[0], limit), printValue)
		}
		return printKeys(l, c.Children(ctx, r, l.separators[0], limit), childPrinter(out, asJSON, terminal))
	}
	impliesOrder := r.Start != "" || r.End != "" || r.Reverse
	if l.values {
		if !impliesOrder && (l.sorted || l.limit > 0) {
			r.Start = "\x00" // Only a range is sorted, and this one has every key.
		}
		return printKeys(l, valuesOf(ctx, c, r, limit), printValue)
	}
	keys := c.Keys(ctx, r.Prefix)
	switch {
	case l.limit > 0 || impliesOrder:
		keys = c.SortedKeys(ctx, r, limit)
	case l.sorted: // faster than sorted pages if all keys are wanted
		keys = sortKeys(keys)
	}
	return printKeys(l, keys, keyPrinter(out, asJSON, terminal))
}

func (l *keyListing) printCount(ctx context.Context, c *client.Client, out io.Writer, asJSON bool) error {
	count, err := c.Count(ctx, *l.selected)
	if err != nil {
		return err
	}
	l.printed = int(count)
	if asJSON {
		return json.NewEncoder(out).Encode(map[string]int64{"count": count})
	}
	_, err = fmt.Fprintln(out, count)
	return err
}

// addKeyRange adds the flags --start and --end.
func addKeyRange(cmd *cobra.Command) *client.KeyRange {
	r := new(client.KeyRange)
	cmd.Flags().StringVar(&r.Start, "start", "", "first `KEY` of a range")
	cmd.Flags().StringVar(&r.End, "end", "", "first `KEY` after the range")
	scopeEnv(cmd, "start", "end")
	return r
}

// printKeys prints entries up to the limit or the first error.
func printKeys[T any](l *keyListing, entries iter.Seq2[T, error], emit func(*T) error) error {
	for e, err := range entries {
		if err != nil {
			return err
		}
		l.printed++
		if err := emit(&e); err != nil || l.printed == l.limit {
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
	return func(k *client.KeyInfo) error { return printLine(w, k.RawKey(), terminal) }
}

// printLine prints an entry of a listing. On a terminal, it keeps the entry on one line.
func printLine(w io.Writer, text string, terminal bool) error {
	if terminal {
		text = strings.ReplaceAll(text, "\n", `\n`)
	}
	_, err := io.WriteString(w, text+"\n")
	return err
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
