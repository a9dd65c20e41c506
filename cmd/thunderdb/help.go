package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// addHelp completes the help of root and all its commands: it fits the width, and names the
// environment variables.
func addHelp(root *cobra.Command) {
	root.SetUsageFunc(printUsage)
	root.SetFlagErrorFunc(flagUsageError)
	root.SetHelpCommand(newHelpCommand())
	eachCommand(root, func(cmd *cobra.Command) {
		eachFlag(cmd, func(f *pflag.Flag) { f.Usage += " [$" + envName(f) + "]" })
		if judge := cmd.Args; judge != nil {
			cmd.Args = func(cmd *cobra.Command, args []string) error {
				if judge(cmd, args) == nil {
					return nil
				}
				return wrongArgs(cmd, args)
			}
		}
	})
}

// wrongArgs says that a command takes more arguments, or fewer.
func wrongArgs(cmd *cobra.Command, args []string) error {
	unmarkNumbers(args)
	name, wanted, some := strings.Cut(cmd.Use, " ")
	switch {
	case !some:
		return fmt.Errorf("%s takes no arguments, got %q", name, args[0])
	case len(args) == 0:
		return fmt.Errorf("%s requires %s", name, wanted)
	}
	return fmt.Errorf("%s takes %s, got %d arguments: quote values that contain spaces", name, wanted, len(args))
}

// printUsage prints how a command is used. Cobra's own text is too wide, and with a template for it
// the program would be larger by a third: the linker would have to keep all methods.
func printUsage(cmd *cobra.Command) error {
	text := "Usage:\n  " + cmd.UseLine() + "\n"
	if len(cmd.Aliases) > 0 {
		text += "\nAliases: " + strings.Join(cmd.Aliases, ", ") + "\n"
	}
	if cmd.HasExample() {
		text += "\nExamples:\n" + cmd.Example + "\n"
	}
	for _, group := range append(cmd.Groups(), &cobra.Group{Title: "Commands:"}) {
		lines := ""
		for _, sub := range cmd.Commands() {
			if sub.GroupID == group.ID && sub.IsAvailableCommand() {
				lines += fmt.Sprintf("  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
			}
		}
		if lines != "" {
			text += "\n" + group.Title + "\n" + lines
		}
	}
	for _, group := range flagGroups(cmd) {
		text += usageOf(group.title+":", group.flags)
	}
	text += usageOf("Global flags:", cmd.InheritedFlags())
	if cmd.HasAvailableSubCommands() {
		text += fmt.Sprintf("\nRun '%s COMMAND --help' for more about a command.\n", cmd.CommandPath())
	}
	_, err := fmt.Fprint(cmd.OutOrStderr(), text)
	return err
}

// usageOf returns the help of flags, if there are any.
func usageOf(title string, flags *pflag.FlagSet) string {
	if !flags.HasAvailableFlags() {
		return ""
	}
	const always = "[=true|false]" // is said of each that is on or off
	text := flags.FlagUsagesWrapped(maxColumns)
	return "\n" + title + "\n" + strings.ReplaceAll(text, always, strings.Repeat(" ", len(always)))
}

// eachCommand calls visit for cmd and all commands under it.
func eachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		eachCommand(sub, visit)
	}
}

// eachFlag calls visit for each flag that cmd adds to those of the command above it.
func eachFlag(cmd *cobra.Command, visit func(*pflag.Flag)) {
	cmd.Flags().VisitAll(visit)
	cmd.PersistentFlags().VisitAll(visit)
}

// newHelpCommand returns a help command that does not pass over names it does
// not know.
func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [command]",
		Short: "Help about any command",
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return usageError{fmt.Errorf("no help for %q%s", strings.Join(args, " "), meant(cmd.Root(), args[0]))}
			}
			return about.Help()
		},
	}
}

// noCommand is what thunderdb alone, or with a command it does not have, ends
// in: help for whoever wonders, and exit code 2 for a script.
func noCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		cmd.PrintErr(cmd.UsageString())
		return exitCode(exitUsage)
	}
	return usageError{fmt.Errorf("unknown command %q%s", args[0], meant(cmd, args[0]))}
}

// meant asks whether somebody has meant a command under cmd that is called alike, "" where none is.
func meant(cmd *cobra.Command, name string) string {
	if advice := commandAdvice(name); advice != "" && !cmd.HasParent() {
		return ": " + advice
	}
	var names []string
	for distance := 1; distance <= 2 && len(names) == 0; distance++ { // only the closest
		cmd.SuggestionsMinimumDistance = min(distance, len(name)-1)
		names = cmd.SuggestionsFor(name)
	}
	if len(names) == 0 || name == "" {
		return ""
	}
	return ": did you mean " + strings.Join(names, " or ") + "?"
}

// flagUsageError says what to do about a flag that there is not.
func flagUsageError(cmd *cobra.Command, err error) error {
	unknown := (*pflag.NotExistError)(nil)
	if !errors.As(err, &unknown) {
		return err
	}
	if args := cmd.Flags().Args(); !cmd.HasParent() && len(args) > 0 {
		return noCommand(cmd, args) // The unknown command is the first mistake.
	}
	if letters := unknown.GetSpecifiedShortnames(); letters != "" {
		name, _, _ := strings.Cut(letters, "=")
		return fmt.Errorf("%w%s\nPut -- before an argument that starts with a dash, as in: %s -- -text", err, meantFlag(cmd, name), cmd.CommandPath())
	}
	if question := meantFlag(cmd, unknown.GetSpecifiedName()); question != "" {
		return fmt.Errorf("%w%s", err, question)
	}
	flags := &cobra.Command{} // cobra knows which of its commands are called alike
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		flags.AddCommand(&cobra.Command{Use: "--" + f.Name, Hidden: f.Hidden, Run: func(*cobra.Command, []string) {}})
	})
	return fmt.Errorf("%w%s", err, meant(flags, "--"+unknown.GetSpecifiedName()))
}

// suggestFor is a flag annotation that lists what other programs call the flag.
const suggestFor = "suggest-for"

// meantFlag asks whether the user meant the long flag that has this name or is suggested for it, or
// gives other advice. It returns "" if there is none.
func meantFlag(cmd *cobra.Command, name string) string {
	if flag := flagKnownAs(cmd, name); flag != "" {
		return ": did you mean --" + flag + "?"
	}
	if advice := cmp.Or(addressFlagAdvice(cmd, name), misplacedFlagAdvice(cmd, name)); advice != "" {
		return ": " + advice
	}
	return ""
}

// flagKnownAs returns the flag of cmd that has this name or is suggested for it, or "".
func flagKnownAs(cmd *cobra.Command, name string) (flag string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == name || slices.Contains(f.Annotations[suggestFor], "--"+name) {
			flag = f.Name
		}
	})
	return flag
}
