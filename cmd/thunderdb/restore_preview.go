package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"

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

// previewRestore lists the first of a backup's keys, with what a restore would do to each. It searches for those that
// the user is after: the replaced keys with --overwrite, and otherwise the missing ones.
func previewRestore(cmd *cobra.Command, c *client.Client, keys []client.KeyName, total int64, mode backup.Mode) error {
	slices.SortFunc(keys, func(a, b client.KeyName) int {
		return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.RawKey(), b.RawKey()))
	})
	keys = keys[:min(len(keys), maxPreviewed)]
	search := keySearch{client: c, wantsExisting: mode == backup.Overwrite}
	err := search.run(cmd.Context(), keys)
	outcomes := map[bool]string{true: "would keep", false: "would restore"}
	if mode == backup.Overwrite {
		outcomes[true] = "would replace"
	}
	if err != nil {
		err = fmt.Errorf("check which keys exist: %w", err)
		search.exists = make([]bool, len(keys))
		outcomes[false] = "in the backup:"
	}
	listed := map[bool]int{}
	for i, exists := range search.exists {
		if listed[exists] < maxListedKeys {
			cmd.PrintErrln(" ", outcomes[exists], quoteKeyName(keys[i]))
			listed[exists]++
			total--
		}
	}
	if total > 0 {
		cmd.PrintErrln("  and", humanize.Comma(total), "more")
	}
	return err
}

// keySearch finds out which keys exist, until it has enough of one kind. It counts many keys with one request, and
// halves a range only if it has both kinds, so that a distant node costs few round trips.
type keySearch struct {
	client        *client.Client
	wantsExisting bool
	wanted        int    // how many of that kind it has found
	exists        []bool // for the first keys
}

// run searches keys that are sorted by database.
func (s *keySearch) run(ctx context.Context, keys []client.KeyName) error {
	for len(keys) > 0 && s.wanted < maxListedKeys {
		end := sort.Search(len(keys), func(i int) bool { return keys[i].DB != keys[0].DB })
		existing, err := s.count(ctx, keys[:end])
		if err == nil {
			err = s.split(ctx, keys[:end], existing)
		}
		if err != nil {
			return err
		}
		keys = keys[end:]
	}
	return nil
}

// split searches keys of one database, of which a known number exist.
func (s *keySearch) split(ctx context.Context, keys []client.KeyName, existing int) error {
	if s.wanted >= maxListedKeys {
		return nil
	}
	if existing <= 0 || existing >= len(keys) { // Clients may change the count meanwhile.
		exists := existing > 0
		s.exists = append(s.exists, slices.Repeat([]bool{exists}, len(keys))...)
		if exists == s.wantsExisting {
			s.wanted += len(keys)
		}
		return nil
	}
	half := len(keys) / 2
	inFirstHalf, err := s.count(ctx, keys[:half])
	if err == nil {
		err = s.split(ctx, keys[:half], inFirstHalf)
	}
	if err != nil {
		return err
	}
	return s.split(ctx, keys[half:], existing-inFirstHalf)
}

func (s *keySearch) count(ctx context.Context, keys []client.KeyName) (int, error) {
	args := []string{"EXISTS"}
	for _, k := range keys {
		args = append(args, k.RawKey())
	}
	reply, err := s.client.Command(ctx, keys[0].DB, args)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(reply))
}

// quoteKeyName returns a key and its database as text that is safe to print on a terminal.
func quoteKeyName(k client.KeyName) string {
	return unreadable.Name(namespace.ID(k.DB).Key([]byte(k.RawKey())))
}
