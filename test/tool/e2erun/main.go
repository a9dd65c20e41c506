// Command e2erun runs the end-to-end tests, each in its own process. `make e2e` calls it from the root of the module.
//
// Some tests keep a CPU busy, and others wait for timers most of the time, so no fixed number of parallel tests suits
// both. The command always runs one test per CPU, and starts further ones while CPU time is left over.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
)

// options are the command's flags.
type options struct {
	run   string
	skip  string
	long  string
	first string
	times string
}

func main() {
	var o options
	flag.StringVar(&o.run, "run", "", "run only the tests that match this `regexp`")
	flag.StringVar(&o.skip, "skip", "^$", "skip the tests that match this `regexp`")
	flag.StringVar(&o.long, "long", "^$", "also run the tests that match this `regexp` with the build tag long")
	flag.StringVar(&o.first, "first", "", "start the tests with these `names` first, in this order")
	flag.StringVar(&o.times, "times", "", "append the time of each test to this `file`, in the format of .ci/timed")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := runSuite(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "e2e:", err)
		os.Exit(1)
	}
}

func runSuite(ctx context.Context, o options, out io.Writer) error {
	dir, err := os.MkdirTemp("", "thunderdb-e2e")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	fmt.Fprintln(out, "building the program and the end-to-end tests")
	tests, err := buildTests(ctx, dir, o.long)
	if err != nil {
		return err
	}
	tests, err = moveToFront(tests, strings.Fields(o.first))
	if err != nil {
		return err
	}
	tests, err = selectTests(tests, o.run, o.skip)
	if err != nil {
		return err
	}

	results := &report{out: out, planned: len(tests)}
	s := scheduler{cpus: runtime.GOMAXPROCS(0), spareCPUs: new(cpuMeter).spare, run: runInProcess}
	s.runAll(ctx, tests, results.add)
	results.repeatFailures()
	if o.times != "" {
		if err := results.appendTimes(o.times); err != nil {
			return err
		}
	}
	return results.verdict()
}
