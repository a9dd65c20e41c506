package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// topicKey is the annotation that holds a flag's topic, and a command's topics in order, one
// per line.
const topicKey = "topic"

// flagGroup is the flags that help lists under one heading.
type flagGroup struct {
	title string
	flags *pflag.FlagSet
}

// addFlagGroup adds the flags that define creates to cmd, under their own heading in the help.
func addFlagGroup(cmd *cobra.Command, title string, define func(*pflag.FlagSet)) {
	flags := pflag.NewFlagSet(title, pflag.ContinueOnError)
	define(flags)
	flags.VisitAll(func(f *pflag.Flag) { annotate(f, topicKey, title) })
	cmd.Flags().AddFlagSet(flags)
	annotateCommand(cmd, topicKey, cmd.Annotations[topicKey]+title+"\n")
}

// flagGroups returns cmd's own flags by topic. The last group holds those without a topic.
func flagGroups(cmd *cobra.Command) []flagGroup {
	var groups []flagGroup
	for title := range strings.SplitSeq(cmd.Annotations[topicKey], "\n") {
		flags := pflag.NewFlagSet(title, pflag.ContinueOnError)
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if annotation(f, topicKey) == title {
				flags.AddFlag(f)
			}
		})
		groups = append(groups, flagGroup{title, flags})
	}
	if last := len(groups) - 1; last == 0 {
		groups[last].title = "Flags"
	} else {
		groups[last].title = "Other flags"
	}
	return groups
}

func annotateCommand(cmd *cobra.Command, key, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
}

func annotate(f *pflag.Flag, key string, values ...string) {
	if f.Annotations == nil {
		f.Annotations = map[string][]string{}
	}
	f.Annotations[key] = values
}

func annotation(f *pflag.Flag, key string) string { return strings.Join(f.Annotations[key], "") }
