package main

import (
	"cmp"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/unreadable"
)

const (
	// maxPreviewed is the number of keys that a dry run may look up in the cluster.
	maxPreviewed = 1000
	// maxListedKeys is the number of keys that it lists for each outcome.
	maxListedKeys = 10
)

// previewRestore lists the first of a backup's keys, with what a restore would do to each. It stops once it has enough
// of those that the user is after: the replaced keys with --overwrite, and otherwise the missing ones.
func previewRestore(cmd *cobra.Command, c *client.Client, keys []client.KeyName, total int64, mode backup.Mode) {
	const ifMissing, ifUnknown = "would restore", "in the backup:"
	ifExists := "would keep"
	wanted := ifMissing
	if mode == backup.Overwrite {
		ifExists = "would replace"
		wanted = ifExists
	}
	slices.SortFunc(keys, func(a, b client.KeyName) int {
		return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.RawKey(), b.RawKey()))
	})
	counts := map[string]int{}
	for _, k := range keys[:min(len(keys), maxPreviewed)] {
		outcome := ifUnknown
		if wanted != ifUnknown {
			switch reply, err := c.Command(cmd.Context(), k.DB, []string{"EXISTS", k.RawKey()}); {
			case err != nil:
				cmd.PrintErrln("warning: could not check which keys exist:", err)
				wanted = ifUnknown
			case string(reply) == "0":
				outcome = ifMissing
			default:
				outcome = ifExists
			}
		}
		counts[outcome]++
		if counts[outcome] <= maxListedKeys {
			cmd.PrintErrln(" ", outcome, quoteKeyName(k))
			total--
		}
		if counts[wanted] == maxListedKeys {
			break
		}
	}
	if total > 0 {
		cmd.PrintErrln("  and", humanize.Comma(total), "more")
	}
}

// quoteKeyName returns a key and its database as text that is safe to print on a terminal.
func quoteKeyName(k client.KeyName) string {
	return unreadable.Name(namespace.ID(k.DB).Key([]byte(k.RawKey())))
}
