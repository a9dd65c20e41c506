package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// givenKeys returns the keys, prefixes and patterns in the arguments and flags that cmd has parsed.
func givenKeys(cmd *cobra.Command) (keys []string) {
	usage := strings.Fields(cmd.Use)
	startsWithKey := len(usage) > 1 && (usage[1] == "KEY" || usage[1] == "[PREFIX]" || cmd.Name() == "lock")
	if startsWithKey && cmd.Flags().NArg() > 0 {
		keys = append(keys, cmd.Flags().Arg(0))
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"key", "prefix", "start", "end", "match"}, f.Name) {
			return
		}
		if list, isList := f.Value.(pflag.SliceValue); isList {
			keys = append(keys, list.GetSlice()...)
		} else {
			keys = append(keys, f.Value.String())
		}
	})
	return keys
}
