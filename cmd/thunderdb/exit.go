package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/redact"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

// The exit codes. An error returned by a command gives exitFailed, unless report maps it to a more specific
// code. Any error that prevents a command from running gives exitUsage.
const (
	exitDone     = 0
	exitFailed   = 1
	exitUsage    = 2
	exitNotFound = 3

	// These codes report the cluster's state for thunderdb status.
	exitDegraded = 4
	exitDown     = 5
	exitSilent   = 6 // no node answers

	exitLost = 7 // chaos found that an acknowledged write was lost

	exitConditionFailed = 8 // a condition of txn did not hold, or lock found the lock held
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

		exitConditionFailed: "txn: a condition did not hold; lock: someone else has the lock",
	}
}

func exitCodeHelp() string {
	text := "Exit codes:"
	for code, meaning := range exitMeanings() {
		text += fmt.Sprintf("\n  %d  %s", code, meaning)
	}
	return text
}

// exitCode is an error that only sets the exit code. A command returns it after printing its own explanation.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// usageError marks a command line mistake that the command itself has detected, after cobra accepted it.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// failure marks an error that a running command has returned, as opposed to a parsing error from cobra.
type failure struct{ error }

func (e failure) Unwrap() error { return e.error }

// markFailures wraps the errors of cmd and all its subcommands in failure, so that report can distinguish them
// from cobra's errors.
func markFailures(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			unmarkNumbers(args)
			if err := run(cmd, args); err != nil {
				return failure{err}
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		markFailures(sub)
	}
}

// advice returns a hint on how to fix err, or "" if there is none.
func advice(err error) string {
	var s3 interface{ FromS3() }
	switch {
	case errors.As(err, &s3): // The advice below is about nodes.
		return ""
	case errors.Is(err, client.ErrUnauthorized), errors.Is(err, nodehttp.ErrCredentials):
		return "pass the token with --token @FILE or THUNDERDB_TOKEN"
	case oserr.ConnectionRefused(err) && !errors.Is(err, errNoAnswer) && !nodeAnswered(err):
		return "no node is listening at that address: start one (try thunderdb demo), or give another node with --addr"
	}
	return tlsAdvice(err)
}

// nodeAnswered reports whether any attempt of a failed request has got a response.
func nodeAnswered(err error) bool {
	_, answered := errors.AsType[*client.Problem](err)
	return answered
}

// report prints the error that cmd has returned, if any, and returns the process's exit code. It hides the
// credentials of URLs in args and in the environment, because cobra and the operating system quote their input.
func report(stderr io.Writer, cmd *cobra.Command, args []string, err error) int {
	if err == nil {
		return exitDone
	}
	if code := exitCode(0); errors.As(err, &code) {
		return int(code)
	}
	text := redact.Message(err.Error(), redact.WithoutKeys(givenValues(args), givenKeys(cmd)))
	if errors.Is(err, context.Canceled) && cmd.Context().Err() != nil {
		text = "interrupted"
	}
	if advice := advice(err); advice != "" {
		text += "\n" + advice
	}
	// If standard error is closed, the exit code still reports the failure.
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

// givenValues returns the arguments, without the name in --name=value, and the values of the flags' variables.
func givenValues(args []string) (values []string) {
	for _, arg := range args {
		if _, value, isAttached := strings.Cut(arg, "="); isAttached && strings.HasPrefix(arg, "-") {
			arg = value
		}
		values = append(values, arg)
	}
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); strings.HasPrefix(name, envPrefix) {
			values = append(values, value)
		}
	}
	return values
}
