package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// addCompletion adds the completion command, and sets default completions for all flags and arguments that do
// not define their own.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		completion.Args = cobra.ArbitraryArgs
		completion.RunE = noShell // noShell rejects the arguments.
		completion.Short = "Print a completion script for bash, fish, powershell or zsh"
		completion.Example = "  source <(thunderdb completion bash)"
	}
	eachCommand(root, func(cmd *cobra.Command) {
		if cmd.ValidArgsFunction == nil {
			cmd.ValidArgsFunction = cobra.NoFileCompletions
		}
		eachFlag(cmd, func(f *pflag.Flag) {
			if complete := completionOf(f); complete != nil {
				// This fails only if the flag already has its own completion.
				_ = cmd.RegisterFlagCompletionFunc(f.Name, complete)
			}
		})
	})
}

// noShell returns a usage error for a missing or unknown shell name. Printing the help instead would be
// harmful, because the shell executes this command's output.
func noShell(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return usageError{errors.New("specify a shell: bash, fish, powershell or zsh")}
	}
	return usageError{fmt.Errorf("no completion for %q: want bash, fish, powershell or zsh", strings.Join(args, " "))}
}

// completionOf returns the completion function for a flag's value, or nil to complete file names.
func completionOf(f *pflag.Flag) cobra.CompletionFunc {
	if c, ok := f.Value.(*choice); ok {
		return cobra.FixedCompletions(c.words, cobra.ShellCompDirectiveNoFileComp)
	}
	if name, _ := pflag.UnquoteUsage(f); name == "FILE" || name == "DIR" {
		return nil
	}
	return cobra.NoFileCompletions
}

// completeFiles completes an argument as a file name.
func completeFiles(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveDefault
}

// completeLost completes the names of the members that the node at --addr reports as down.
func completeLost(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), timelimit.Of(time.Second))
	defer cancel()
	if len(args) > 0 || bindEnv(cmd) != nil { // Completion never reports errors.
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	c, err := newClient(cmd, client.Options{Tries: 1})
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer c.Close()
	state, err := c.Cluster(ctx)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var names []string
	for _, m := range state.Members {
		if m.Status == "down" {
			names = append(names, m.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
