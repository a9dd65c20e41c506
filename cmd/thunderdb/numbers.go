package main

import (
	"regexp"
	"slices"
	"strings"
)

// numberMark is prefixed to negative numbers, as in "add visits -2", so that pflag does not parse them as
// flags. No real command line argument can contain a NUL byte.
const numberMark = "\x00"

var negative = regexp.MustCompile(`^-[0-9]`)

// markNumbers returns a copy of args with numberMark before each negative positional argument. A number that
// follows a flag without "=" is left alone, because it is taken to be that flag's value.
func markNumbers(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "--" {
			break
		}
		valued := i > 0 && strings.HasPrefix(args[i-1], "-") && !strings.Contains(args[i-1], "=")
		if negative.MatchString(arg) && !valued {
			args[i] = numberMark + arg
		}
	}
	return args
}

// unmarkNumbers removes numberMark from args, in place.
func unmarkNumbers(args []string) {
	for i, arg := range args {
		args[i] = strings.TrimPrefix(arg, numberMark)
	}
}
