package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
)

// checkKeyFlag refuses a --key that could select more than the user has meant.
func checkKeyFlag(cmd *cobra.Command, keys []string) error {
	variable := envName(cmd.Flag("key"))
	_, hasVariable := os.LookupEnv(variable)
	switch {
	case len(keys) == 0 && hasVariable:
		return fmt.Errorf("%s is empty; unset it to restore all keys", variable)
	case slices.Contains(keys, ""):
		return errors.New("--key is empty; is a shell variable unset?")
	case len(keys) > 0 && cmd.Flag("prefix").Changed:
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

// missingKeys is the error for the keys of --key that a backup lacks. It matches client.ErrNotFound.
type missingKeys []string

func missingOf(keys []string, found []client.KeyName) missingKeys {
	present := map[string]bool{}
	for _, k := range found {
		present[k.RawKey()] = true
	}
	distinct := slices.Compact(slices.Sorted(slices.Values(keys)))
	return slices.DeleteFunc(distinct, func(key string) bool { return present[key] })
}

func (m missingKeys) Error() string {
	var names []string
	for _, key := range m {
		names = append(names, fmt.Sprintf("%q", key))
	}
	return fmt.Sprintf("the backup has nothing to restore for the %s %s", english.PluralWord(len(m), "key", ""), english.WordSeries(names, "and"))
}

func (missingKeys) Unwrap() error { return client.ErrNotFound }

// describeSelection returns the words that follow the number of records in the plan of a restore.
func describeSelection(prefix string, keys []string, found []client.KeyName) string {
	if prefix != "" {
		return fmt.Sprintf(" whose keys begin with %q", prefix)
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
