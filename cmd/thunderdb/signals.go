package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/hangup"
)

// The first SIGINT or SIGTERM asks a command to shut down, and the second kills the process. A command
// that runs nodes also follows these rules:
//
//   - Closing its terminal asks it to shut down. That counts as neither the first nor the second signal,
//     because a closing session sends several, and nobody has chosen to abandon the node's data.
//   - Any other SIGHUP is ignored.
//   - SIGPIPE is ignored. Other commands keep the default, so that they exit quietly in `| head`.

// repeatedSignal is the time within which signals count as one. Programs such as timeout signal both
// their child and its process group, which must not keep a node from draining.
const repeatedSignal = 100 * time.Millisecond

// untilSignal returns a context that the first signal cancels. The second calls flush and kills the process,
// unless outlast was called before the first.
func untilSignal(flush func()) (_ context.Context, outlast func()) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	disarm := context.AfterFunc(ctx, func() {
		time.Sleep(repeatedSignal)
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
		stop()
		second := <-signals
		flush()
		signal.Stop(signals)
		dieFrom(second.(syscall.Signal))
	})
	return ctx, func() { disarm() }
}

// dieFrom raises a signal, so that the parent sees it as the cause of the exit. If the signal cannot be
// raised or is ignored, dieFrom exits with the code that shells report for it.
func dieFrom(sig syscall.Signal) {
	self, err := os.FindProcess(os.Getpid())
	if err == nil && self.Signal(sig) == nil {
		time.Sleep(time.Second) // Another thread may receive the signal.
	}
	os.Exit(128 + int(sig))
}

// surviveBrokenPipes turns a write to a closed standard stream into an error. Unlike signal.Ignore, it
// does not affect child processes.
func surviveBrokenPipes() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}

// shutDownOnHangUp catches SIGHUP, and calls shutDown if the terminal is closed before ctx is done.
func shutDownOnHangUp(ctx context.Context, shutDown func(), logger func() hclog.Logger) {
	terminal := hangup.Catch()
	ignored := func() {
		logger().Info("ignored SIGHUP; tokens and certificates are reloaded automatically, and SIGTERM stops the node")
	}
	go func() {
		if terminal.Wait(ctx.Done(), ignored) {
			logger().Info("shutting down, because the terminal was closed")
			shutDown()
		}
	}()
}
