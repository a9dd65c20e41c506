package main

import (
	"context"

	"github.com/spf13/cobra"

	steps "github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// withProgress runs a function of package backup, and shows its steps if standard error is a terminal. It then prints
// the function's warnings.
func withProgress[T any](cmd *cobra.Command, run func(context.Context) (T, error)) (T, error) {
	var tracker steps.Tracker
	stop := newLiveLine(cmd.ErrOrStderr()).follow(func() string { return tracker.Current().String() })
	var warnings warning.List
	result, err := run(warnings.Attach(tracker.Attach(cmd.Context())))
	stop()
	for _, text := range warnings.All() {
		cmd.PrintErrln("warning:", text)
	}
	return result, err
}
