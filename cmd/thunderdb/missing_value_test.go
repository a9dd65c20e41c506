package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestNoFlagOfAnyCommandTakesAnotherForItsValue(t *testing.T) {
	t.Parallel()
	root := newRootCommand()
	checked := 0
	eachCommand(root, func(cmd *cobra.Command) {
		path := strings.Fields(cmd.CommandPath())[1:]
		eachFlag(cmd, func(f *pflag.Flag) {
			if f.NoOptDefVal != "" {
				return
			}
			for _, next := range []string{"--" + f.Name, "--addr=a:1", "--help", "-h"} {
				checked++
				args := append(path[:len(path):len(path)], "--"+f.Name, next)
				if _, err := checkFlagValues(root, args); !errors.Is(err, errMissingValue) {
					t.Errorf("%q: got %v, want an error about the missing value", args, err)
				}
			}
		})
	})
	if checked == 0 {
		t.Error("no flag was checked")
	}
}

func TestValuesThatOnlyResembleFlagsAreAccepted(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"delete --start=--dry-run", "delete --start=--end=x", "keys --start --bootstrap", "keys --start -x", "delete --start -hello",
		"delete --start -Nx3k9 --end -5", "delete --start -Q==", "delete --start=-n", "delete --start=--", "delete --prefix --boundary",
		"delete --start -", "delete --dry-run --start a", "put -- --ttl --db", "command SET --db --stdin", "delete --start é",
	} {
		if _, err := checkFlagValues(newRootCommand(), strings.Fields(line)); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestBoundsOfDeleteRefuseMisspelledFlags(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"delete --start", "delete --end", "del --prefix a --start"} {
		for _, next := range strings.Fields("--dryrun --dry_run --stop=b -- -n -N -dry-run -dryrun -dry_run -dry-run=true -end=b -yes -addr") {
			args := append(strings.Fields(command), next)
			if _, err := checkFlagValues(newRootCommand(), args); !errors.Is(err, errMissingValue) {
				t.Errorf("%q: got %v, want an error about the missing value", args, err)
			}
		}
	}
}
