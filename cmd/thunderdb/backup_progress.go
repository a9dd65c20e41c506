package main

import (
	"context"

	"github.com/spf13/cobra"

	steps "github.com/thunderdb/thunderdb/internal/base/progress"
)

// withProgress runs a function of package backup, and shows its steps if standard error is a terminal.
func withProgress[T any](cmd *cobra.Command, run func(context.Context) (T, error)) (T, error) {
	var tracker steps.Tracker
	stop := newLiveLine(cmd.ErrOrStderr()).follow(func() string { return tracker.Current().String() })
	defer stop()
	return run(tracker.Attach(cmd.Context()))
}
