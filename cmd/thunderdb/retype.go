package main

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/base/shellword"
)

// suggestionStart begins a line with a command to copy, which fit does not wrap.
const suggestionStart = "  thunderdb "

// retype returns further lines for a message: the user's command with another argument, and with some flags added or
// replaced. An empty value removes its flag. It never repeats a token.
func retype(cmd *cobra.Command, arg string, replaced map[string]string) string {
	if arg != "-" && strings.HasPrefix(arg, "-") {
		arg = "./" + arg
	}
	words := []string{cmd.Name(), shellword.Quote(arg)}
	for _, name := range slices.Sorted(maps.Keys(replaced)) {
		if replaced[name] != "" {
			words = append(words, flagText(name, replaced[name]))
		}
	}
	note := ""
	cmd.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		_, isReplaced := replaced[f.Name]
		if originOf(f) != fromCommandLine || isReplaced {
			return
		}
		switch {
		case f.Name == tokenFlag && !strings.HasPrefix(value, "@"):
			note = "\nAdd your --token, which is not shown here."
		case f.Value.Type() == "stringArray": // Its items may contain commas.
			for _, item := range f.Value.(pflag.SliceValue).GetSlice() {
				words = append(words, flagText(f.Name, item))
			}
		case f.NoOptDefVal == "":
			words = append(words, flagText(f.Name, value))
		case value == f.NoOptDefVal:
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"="+value)
		}
	})
	return "\n" + suggestionStart + strings.Join(words, " ") + note
}

// flagText returns a flag and its value as they are typed.
func flagText(name, value string) string {
	if strings.HasPrefix(value, "-") { // see missing_value.go
		return "--" + name + "=" + shellword.Quote(value)
	}
	return "--" + name + " " + shellword.Quote(value)
}
