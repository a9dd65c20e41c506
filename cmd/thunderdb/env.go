package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// bindEnv sets the flags of cmd, including inherited ones, from their environment variables. It skips empty
// variables, which checkEmpty may then refuse, and flags that were given on the command line. The root's
// PersistentPreRunE calls both before every command, so subcommands must not override that hook.
func bindEnv(cmd *cobra.Command) error {
	var errs []error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Changed || f.Name == "help" || f.Name == versionFlag {
			return
		}
		value := os.Getenv(envName(f))
		if value == "" {
			return
		}
		annotate(f, setByEnv, "true")
		if err := cmd.Flags().Set(f.Name, value); err != nil {
			errs = append(errs, fmt.Errorf("environment variable %s: %w", envName(f), err))
		}
	})
	cmd.Flags().Visit(func(f *pflag.Flag) {
		errs = append(errs, trimList(f))
	})
	return errors.Join(errs...)
}

// setByEnv is the annotation of a flag that bindEnv has set.
const setByEnv = "set-by-env"

// origin is where the value of a flag comes from. A greater origin takes precedence.
type origin int

const (
	fromDefault origin = iota
	fromEnvironment
	fromCommandLine
)

func originOf(f *pflag.Flag) origin {
	switch {
	case !f.Changed:
		return fromDefault
	case annotation(f, setByEnv) != "":
		return fromEnvironment
	}
	return fromCommandLine
}

// settingName returns the name under which the user has set a flag: its own, or that of its variable.
func settingName(f *pflag.Flag) string {
	if originOf(f) == fromEnvironment {
		return envName(f)
	}
	return "--" + f.Name
}

// trimList removes the spaces around the items of a comma-separated flag.
func trimList(f *pflag.Flag) error {
	list, ok := f.Value.(pflag.SliceValue)
	if !ok || f.Value.Type() != "stringSlice" {
		return nil
	}
	var items []string
	for _, item := range list.GetSlice() {
		items = append(items, strings.TrimSpace(item))
	}
	return list.Replace(items)
}

// strayEnv returns the THUNDERDB_ variables in environ that match no flag, and are probably misspelled. It
// ignores the variables that Kubernetes sets for a service named thunderdb.
func strayEnv(root *cobra.Command, environ []string) (stray []string) {
	known := map[string]bool{fencingTokenVariable: true}
	eachCommand(root, func(cmd *cobra.Command) {
		eachFlag(cmd, func(f *pflag.Flag) { known[envName(f)] = true })
	})
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, envPrefix) && value != "" && !known[name] &&
			!strings.Contains(name, "_SERVICE_") && !strings.Contains(name+"_", "_PORT_") {
			stray = append(stray, name)
		}
	}
	return stray
}

// envPrefix is the prefix of every flag's environment variable.
const envPrefix = "THUNDERDB_"

// envName returns the environment variable of a flag.
func envName(f *pflag.Flag) string {
	name := strings.Join(slices.Concat(f.Annotations[envScope], []string{f.Name}), "_")
	return envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

const envScope = "env-scope" // a flag annotation

// scopeEnv puts the command's name into the variables of flags, as in THUNDERDB_EXPORT_FILE. A flag that
// is added to a released command needs this if its plain variable may be set for another command.
func scopeEnv(cmd *cobra.Command, flags ...string) {
	for _, name := range flags {
		annotate(cmd.Flags().Lookup(name), envScope, cmd.Name())
	}
}
