package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An unset shell variable gives an empty value. Where the default would change other keys or allow more, a flag refuses
// that value, both on the command line and in its variable. Other empty variables are ignored, as the Compose files need.

// refusesEmpty is the annotation of such a flag. It says what the default does, in words that follow "omit it to".
const refusesEmpty = "refuses-empty"

// refuseEmpty makes checkEmpty refuse an empty value for the flags. byDefault says what the command does without them.
func refuseEmpty(cmd *cobra.Command, byDefault string, flags ...string) {
	for _, name := range flags {
		annotate(cmd.Flag(name), refusesEmpty, byDefault)
	}
}

// ignoreEmpty undoes refuseEmpty for flags that the command's arguments leave unused. Call it from the command's Args,
// which runs before checkEmpty.
func ignoreEmpty(cmd *cobra.Command, flags ...string) {
	for _, name := range flags {
		delete(cmd.Flag(name).Annotations, refusesEmpty)
	}
}

// checkEmpty returns an error that names the flags and variables that are empty and must not be. It runs after bindEnv.
func checkEmpty(cmd *cobra.Command) error {
	var groups []emptyGroup
	names := map[emptyGroup][]string{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		group := emptyGroup{byDefault: annotation(f, refusesEmpty), areFlags: f.Changed}
		if group.byDefault == "" || !isGivenEmpty(f) {
			return
		}
		if names[group] == nil {
			groups = append(groups, group)
		}
		name := envName(f)
		if f.Changed {
			name = settingName(f)
		}
		names[group] = append(names[group], name)
	})
	var errs []error
	for _, group := range groups {
		errs = append(errs, group.refuse(names[group]))
	}
	return errors.Join(errs...)
}

// isGivenEmpty reports whether one of a flag's values is empty, or whether it has none because its variable is.
func isGivenEmpty(f *pflag.Flag) bool {
	if !f.Changed {
		value, isSet := os.LookupEnv(envName(f))
		return isSet && value == ""
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return slices.Contains(list.GetSlice(), "")
	}
	return f.Value.String() == ""
}

// emptyGroup identifies the empty settings that get the same advice.
type emptyGroup struct {
	byDefault string
	areFlags  bool // rather than variables
}

func (g emptyGroup) refuse(names []string) error {
	subject := english.WordSeries(names, "and") + " " + english.PluralWord(len(names), "is", "are")
	pronoun := english.PluralWord(len(names), "it", "them")
	if g.areFlags {
		return fmt.Errorf("%s empty, perhaps because a shell variable is unset; omit %s to %s", subject, pronoun, g.byDefault)
	}
	return fmt.Errorf("%s empty; unset %s to %s", subject, pronoun, g.byDefault)
}
