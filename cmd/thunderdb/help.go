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

const (
	// helpColumns is the width of the help, which is that of a standard terminal.
	helpColumns = 80
	// flagColumns is where the description of a flag starts. A longer flag gets a line of its own.
	flagColumns = 30
)

// addHelp customizes the help and usage errors of root and all subcommands. The help is wrapped to helpColumns,
// and names each flag's environment variable.
func addHelp(root *cobra.Command) {
	root.SetUsageFunc(printUsage)
	root.SetFlagErrorFunc(flagUsageError)
	root.SetHelpCommand(newHelpCommand())
	eachCommand(root, func(cmd *cobra.Command) {
		cmd.Long = reflow(cmd.Long)
		eachFlag(cmd, func(f *pflag.Flag) { f.Usage += " [$" + envName(f) + "]" })
		if checkArgs := cmd.Args; checkArgs != nil {
			cmd.Args = func(cmd *cobra.Command, args []string) error {
				if checkArgs(cmd, args) == nil {
					return nil
				}
				return wrongArgs(cmd, args)
			}
		}
	})
}

// reflow wraps the paragraphs of a text that are wider than helpColumns. It leaves those with indented lines alone.
func reflow(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, paragraph := range paragraphs {
		isWide := slices.ContainsFunc(strings.Split(paragraph, "\n"), func(line string) bool { return len(line) > helpColumns })
		if isWide && !strings.Contains("\n"+paragraph, "\n ") {
			paragraphs[i] = wrap(strings.ReplaceAll(paragraph, "\n", " "), helpColumns)
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

// wrongArgs returns the error for a command that got too many or too few arguments.
func wrongArgs(cmd *cobra.Command, args []string) error {
	unmarkNumbers(args)
	name, wanted, some := strings.Cut(cmd.Use, " ")
	switch {
	case !some:
		return fmt.Errorf("%s takes no arguments, got %q", name, args[0])
	case len(args) == 0:
		return fmt.Errorf("%s requires %s", name, wanted)
	}
	return fmt.Errorf("%s takes %s, got %d arguments: quote an argument that contains spaces", name, wanted, len(args))
}

// printUsage prints a command's usage, because cobra's default text is too wide. It avoids a custom template,
// which would keep the linker from dropping unused methods and make the binary a third larger.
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

// usageOf returns a titled help section for flags, or "" if none is visible.
func usageOf(title string, flags *pflag.FlagSet) string {
	if !flags.HasAvailableFlags() {
		return ""
	}
	text := "\n" + title + "\n"
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			text += flagUsage(f)
		}
	})
	return text
}

// flagUsage returns the lines of help for a flag. Unlike in pflag's layout, a long flag does not narrow the others.
func flagUsage(f *pflag.Flag) string {
	alone := pflag.NewFlagSet("", pflag.ContinueOnError)
	alone.AddFlag(f)
	line := alone.FlagUsages()
	name, description, _ := strings.Cut(strings.TrimLeft(line, " "), "   ")
	name = line[:strings.IndexByte(line, '-')] + strings.TrimSuffix(name, "[=true|false]") // This suffix of boolean flags only clutters the help.
	indent := "\n" + strings.Repeat(" ", flagColumns)
	if len(name)+2 > flagColumns {
		name += indent
	}
	description = wrap(strings.TrimSpace(description), helpColumns-flagColumns)
	return fmt.Sprintf("%-*s%s\n", flagColumns, name, strings.ReplaceAll(description, "\n", indent))
}

// eachCommand calls visit for cmd and all commands under it.
func eachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		eachCommand(sub, visit)
	}
}

// eachFlag calls visit for each local and persistent flag that cmd defines.
func eachFlag(cmd *cobra.Command, visit func(*pflag.Flag)) {
	cmd.Flags().VisitAll(visit)
	cmd.PersistentFlags().VisitAll(visit)
}

// newHelpCommand returns a help command that, unlike cobra's, fails for an unknown command name.
func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [command]",
		Short: "Help about any command",
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return usageError{fmt.Errorf("no help for %q%s", strings.Join(args, " "), suggestCommand(cmd.Root(), args[0]))}
			}
			return about.Help()
		},
	}
}

// noCommand handles a missing or unknown subcommand. It prints the usage or suggests a similar command, and
// results in exit code 2 so that scripts notice.
func noCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		cmd.PrintErr(cmd.UsageString())
		return exitCode(exitUsage)
	}
	return usageError{fmt.Errorf("unknown command %q%s", args[0], suggestCommand(cmd, args[0]))}
}

// suggestCommand returns a suffix for the error about an unknown subcommand, such as ": did you mean get?". It
// returns "" if it has no suggestion.
func suggestCommand(cmd *cobra.Command, name string) string {
	name = strings.ToLower(name)
	var names []string
	for _, sub := range cmd.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		if sub.Name() == name || sub.HasAlias(name) || slices.Contains(sub.SuggestFor, name) {
			return ": did you mean " + sub.Name() + "?"
		}
		names = append(names, sub.Name())
	}
	if advice := commandAdvice(name); advice != "" && !cmd.HasParent() {
		return ": " + advice
	}
	return typoQuestion(name, names, "")
}

// flagUsageError adds a suggestion to the error for an unknown flag.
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
		return fmt.Errorf("%w%s%s", err, suggestFlag(cmd, name), dashAdvice(cmd))
	}
	if question := suggestFlag(cmd, unknown.GetSpecifiedName()); question != "" {
		return fmt.Errorf("%w%s", err, question)
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return fmt.Errorf("%w%s", err, typoQuestion(unknown.GetSpecifiedName(), names, "--"))
}

// dashAdvice returns a line on arguments that look like flags, or "" if cmd takes no arguments.
func dashAdvice(cmd *cobra.Command) string {
	if cmd.HasSubCommands() || !strings.Contains(cmd.Use, " ") {
		return ""
	}
	return "\nIf it is not a flag, put -- before an argument that starts with a dash, as in: " + cmd.CommandPath() + " -- -text"
}

// suggestFor is a flag annotation that lists what other programs call the flag.
const suggestFor = "suggest-for"

// suggestFlag returns a suffix for the error about an unknown flag: the long flag that the user probably meant,
// or other advice. It returns "" if it has no suggestion.
func suggestFlag(cmd *cobra.Command, name string) string {
	if flag := flagKnownAs(cmd, name); flag != "" {
		return ": did you mean --" + flag + "?"
	}
	if advice := cmp.Or(addressFlagAdvice(cmd, name), listingFlagAdvice(cmd, name), misplacedFlagAdvice(cmd, name)); advice != "" {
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
