package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An empty, unquoted shell variable leaves a flag without its value, and pflag then takes the next flag for it. That would
// turn `delete --start $FROM --dry-run` into a real deletion. So such a value must be written with "=".

// errMissingValue is the cause of checkFlagValues's errors.
var errMissingValue = errors.New("has no value")

// checkFlagValues returns an error if a flag would take another flag of its command for its value. It sets no flag, and
// leaves all other mistakes to cobra.
func checkFlagValues(root *cobra.Command, args []string) (*cobra.Command, error) {
	cmd, rest, _ := root.Find(args) // An unknown command leaves its parent, whose flags may have hidden its name.
	cmd.InitDefaultHelpFlag()       // This also adds the inherited flags.
	flags := cmd.Flags()
	err := flags.ParseAll(withoutAttachedValues(rest), func(f *pflag.Flag, value string) error {
		if !namesFlag(flags, value) {
			return nil
		}
		return fmt.Errorf("--%s %w, because %s follows it; is a shell variable empty? To use that text as the value, write --%[1]s=%[3]s",
			f.Name, errMissingValue, strings.TrimSuffix(value, "="))
	})
	if errors.Is(err, errMissingValue) {
		return cmd, err
	}
	return cmd, nil
}

// withoutAttachedValues returns a copy of args in which each --name=value has become --name=.
func withoutAttachedValues(args []string) []string {
	var cut []string
	for _, arg := range args {
		if name, _, hasValue := strings.Cut(arg, "="); hasValue && strings.HasPrefix(arg, "-") {
			arg = name + "="
		}
		cut = append(cut, arg)
	}
	return cut
}

// namesFlag reports whether arg is one of the flags, in its long or short form.
func namesFlag(flags *pflag.FlagSet, arg string) bool {
	arg = strings.TrimSuffix(arg, "=")
	if name, isLong := strings.CutPrefix(arg, "--"); isLong {
		return flags.Lookup(name) != nil
	}
	letter, isShort := strings.CutPrefix(arg, "-")
	return isShort && len(letter) == 1 && flags.ShorthandLookup(letter) != nil
}
