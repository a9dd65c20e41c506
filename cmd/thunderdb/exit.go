package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/oserr"
)

// The exit codes. What a command itself returns is a failure, unless it is a
// usageError or says that a key was not found; whatever stops a command from
// being run at all is a mistake in its usage.
const (
	exitDone     = 0
	exitFailed   = 1
	exitUsage    = 2
	exitNotFound = 3

	// Those of status, and of status alone.
	exitDegraded = 4
	exitDown     = 5
	exitSilent   = 6 // no node answers

	exitLost = 7 // of chaos: an acknowledged write was lost

	exitConditionFailed = 8 // of txn
)

// exitMeanings describes each exit code, for the help and docs/reference/configuration.md.
func exitMeanings() []string {
	return []string{
		exitDone:     "success",
		exitFailed:   "failure",
		exitUsage:    "invalid command line",
		exitNotFound: "key or member not found",
		exitDegraded: "status: the cluster is DEGRADED",
		exitDown:     "status: the cluster is DOWN",
		exitSilent:   "status: no node answers",
		exitLost:     "chaos: an acknowledged write was lost, or the bank's total was wrong",

		exitConditionFailed: "txn: a condition did not hold",
	}
}

func exitCodeHelp() string {
	text := "Exit codes:"
	for code, meaning := range exitMeanings() {
		text += fmt.Sprintf("\n  %d  %s", code, meaning)
	}
	return text
}

// exitCode is what a command ends with that has said everything itself.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// usageError is a mistake in the command line that only the command noticed.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// failure is an error that a command returned, when it was run.
type failure struct{ error }

func (e failure) Unwrap() error { return e.error }

// markFailures makes every command under cmd, and cmd itself, return its
// errors as failures, so that report can tell them from those of cobra.
func markFailures(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			unmarkNumbers(args)
			if err := run(cmd, args); err != nil {
				return failure{blameOldServer(cmd, err)}
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		markFailures(sub)
	}
}

// advice returns what to do about an error, "" where that is not known.
func advice(err error) string {
	var s3 interface{ FromS3() }
	switch {
	case errors.As(err, &s3): // The advice below is about nodes.
		return ""
	case errors.Is(err, client.ErrUnauthorized):
		return "pass the token with --token @FILE or THUNDERDB_TOKEN"
	case oserr.ConnectionRefused(err) && !errors.Is(err, errNoAnswer):
		return "no node is listening at that address: start one (try thunderdb demo), or give another node with --addr"
	}
	return tlsAdvice(err)
}

// report prints err, what cmd ended with, and returns the exit code.
func report(stderr io.Writer, cmd *cobra.Command, err error) int {
	if err == nil {
		return exitDone
	}
	if code := exitCode(0); errors.As(err, &code) {
		return int(code)
	}
	text := err.Error()
	if errors.Is(err, context.Canceled) && cmd.Context().Err() != nil {
		text = "interrupted"
	}
	if advice := advice(err); advice != "" {
		text += "\n" + advice
	}
	// Where standard error is gone, only the exit code is left to tell.
	_, _ = fmt.Fprintln(stderr, fit(stderr, "thunderdb: "+text))
	var failed failure
	var usage usageError
	switch {
	case !errors.As(err, &failed) || errors.As(err, &usage):
		_, _ = fmt.Fprintf(stderr, "Usage: %s\nRun '%s --help' for more.\n", cmd.UseLine(), cmd.CommandPath())
		return exitUsage
	case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrNoMember):
		return exitNotFound
	case errors.Is(err, errNoAnswer):
		return exitSilent
	}
	return exitFailed
}
