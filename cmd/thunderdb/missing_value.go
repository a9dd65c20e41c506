package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An empty, unquoted shell variable leaves a flag without its value, and pflag then takes the next flag for it. That would
// turn `delete --start $FROM --dry-run` into a real deletion. So such a value must be written with "=".
// The bounds of a deletion also refuse what only resembles a flag, because a range from "--dryrun" has nearly all keys.

// refusesFlagLike is the annotation of a flag that takes no value for which resemblesFlag is true.
const refusesFlagLike = "refuses-flag-like"

// errMissingValue is the cause of checkFlagValues's errors.
var errMissingValue = errors.New("has no value")

// checkFlagValues returns an error if a flag would take another flag of its command for its value. It sets no flag, and
// leaves all other mistakes to cobra.
func checkFlagValues(root *cobra.Command, args []string) (*cobra.Command, error) {
	cmd, rest, _ := root.Find(args) // An unknown command leaves its parent, whose flags may have hidden its name.
	cmd.InitDefaultHelpFlag()       // This also adds the inherited flags.
	flags := cmd.Flags()
	err := flags.ParseAll(withoutAttachedValues(rest), func(f *pflag.Flag, value string) error {
		isStrict := annotation(f, refusesFlagLike) != ""
		isMissing := namesFlag(flags, value) || (isStrict && resemblesFlag(flags, value))
		if !isMissing {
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

var dashAndLetter = regexp.MustCompile(`^-\pL$`)

// resemblesFlag reports whether arg starts with two dashes, is a dash and one letter, or is a flag's name behind one
// dash, as in -dry-run, -dry_run or -dryrun. Other arguments are likely keys, such as -Nx3k9 or -5.
func resemblesFlag(flags *pflag.FlagSet, arg string) bool {
	if strings.HasPrefix(arg, "--") || dashAndLetter.MatchString(arg) {
		return true
	}
	arg = strings.TrimSuffix(arg, "=")
	found := false
	flags.VisitAll(func(f *pflag.Flag) {
		for _, separator := range []string{"-", "_", ""} {
			found = found || arg == "-"+strings.ReplaceAll(f.Name, "-", separator)
		}
	})
	return found
}
