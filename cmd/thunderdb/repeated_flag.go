package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Of a repeated flag, pflag keeps only the last value, so `delete --prefix a --prefix b` would leave a's keys and
// succeed. A flag that takes one value therefore refuses another.
//
// The settings of a node are the exception. Helm's extraArgs and wrapper scripts override them by appending a flag.

// nodeSelectors are the flags of a node that name what it loads or where it saves, and so are no mere settings.
var nodeSelectors = []string{"data", "data-dir", "backup"}

// errRepeatedFlag is the cause of checkRepeatedFlags's errors. They omit the values, which may be secrets.
var errRepeatedFlag = errors.New("is given twice with different values")

// checkRepeatedFlags returns an error if args give different values to a flag that takes only one. It leaves all other
// mistakes to cobra, which must parse args afterward.
func checkRepeatedFlags(root *cobra.Command, args []string) (*cobra.Command, error) {
	cmd, rest, _ := root.Find(args) // Cobra reports an unknown command.
	cmd.InitDefaultHelpFlag()       // This also adds the inherited flags.
	earlier := map[string]string{}
	err := cmd.Flags().ParseAll(rest, func(f *pflag.Flag, text string) error {
		if mayRepeat(cmd, f) {
			return nil
		}
		if err := f.Value.Set(text); err != nil { // Parsed values are compared, so that 60 equals 1m.
			return err
		}
		value := f.Value.String()
		if first, isRepeat := earlier[f.Name]; isRepeat && value != first {
			return fmt.Errorf("--%s %w, but takes only one", f.Name, errRepeatedFlag)
		}
		earlier[f.Name] = value
		return nil
	})
	if errors.Is(err, errRepeatedFlag) {
		return cmd, err
	}
	return cmd, nil
}

// mayRepeat reports whether a flag collects all its values, or is a setting that a later one overrides.
func mayRepeat(cmd *cobra.Command, f *pflag.Flag) bool {
	_, isList := f.Value.(pflag.SliceValue)
	isNodeSetting := cmd.Annotations[runsNodesKey] != "" && !slices.Contains(nodeSelectors, f.Name)
	return isList || isNodeSetting
}
