package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"go.uber.org/goleak"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/supervise"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// TestMain lets scripts run this test's own binary as thunderdb.
func TestMain(m *testing.M) {
	supervise.RunIfHelper()
	timelimit.Relax()
	testscript.Main(leakFree{m}, map[string]func(){"thunderdb": main})
}

// run executes a command line in the test's process, without handling signals.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return newInvocation(stdin, stdout, stderr).run(ctx, args)
}

// leakFree fails when its tests leave goroutines behind.
type leakFree struct{ *testing.M }

// Run implements testscript.TestingM.
func (m leakFree) Run() int {
	code := m.M.Run()
	if code != 0 {
		return code
	}
	// A probe that waits for its answer does so beyond the pool's Shutdown.
	probe := goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode")
	if err := goleak.Find(probe); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
