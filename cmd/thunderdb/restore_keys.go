package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

// checkSelection returns an error if keys are selected both by name and by prefix.
func (f *restoreFlags) checkSelection(cmd *cobra.Command) error {
	if len(f.keys) > 0 && len(f.prefixes) > 0 {
		return fmt.Errorf("%s cannot be combined with %s; run restore once for each", settingName(cmd.Flag("key")), settingName(cmd.Flag("prefix")))
	}
	return nil
}

// checkOneDatabaseEach returns an error if --key has found a key in several databases.
func checkOneDatabaseEach(keys []string, found []client.KeyName) error {
	databases := map[string][]int{}
	for _, k := range found {
		databases[k.RawKey()] = append(databases[k.RawKey()], k.DB)
	}
	for _, key := range keys {
		if in := databases[key]; len(in) > 1 {
			slices.Sort(in)
			return fmt.Errorf("nothing was restored: the backup has the key %q in the databases %v; select the one to overwrite with --db", key, in)
		}
	}
	return nil
}

func missingOf(keys []string, found []client.KeyName) []string {
	present := map[string]bool{}
	for _, k := range found {
		present[k.RawKey()] = true
	}
	distinct := slices.Compact(slices.Sorted(slices.Values(keys)))
	return slices.DeleteFunc(distinct, func(key string) bool { return present[key] })
}

// notInBackup is the error for keys or prefixes that select nothing. It matches client.ErrNotFound.
type notInBackup struct {
	kind  string
	names []string
}

func (e notInBackup) Error() string {
	names := english.WordSeries(quoteEach(e.names), "and")
	text := fmt.Sprintf("the backup has nothing to restore for the %s %s", english.PluralWord(len(e.names), e.kind, ""), names)
	if strings.ContainsAny(names, wildcards) {
		text += "; a " + e.kind + " has no wildcards"
	}
	return text
}

func (notInBackup) Unwrap() error { return client.ErrNotFound }

func quoteEach(texts []string) (quoted []string) {
	for _, text := range texts {
		quoted = append(quoted, fmt.Sprintf("%q", text))
	}
	return quoted
}

// describeSelection returns the words that follow the number of records in the plan of a restore.
func describeSelection(prefixes, keys []string, found []client.KeyName) string {
	if len(prefixes) > 0 {
		return " whose keys begin with " + english.WordSeries(quoteEach(prefixes), "or")
	}
	if len(keys) == 0 || len(found) == 0 {
		return ""
	}
	var names []string
	for _, k := range found[:min(len(found), maxListedKeys)] {
		names = append(names, quoteKeyName(k))
	}
	if len(found) > len(names) {
		names = append(names, "others")
	}
	return " for " + english.WordSeries(names, "and")
}
