package main

import (
	"context"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/hangup"
)

// The first SIGINT or SIGTERM asks a command to shut down, and the second kills the process. A command
// that runs nodes also follows these rules:
//
//   - Closing its terminal asks it to shut down. That counts as neither the first nor the second signal,
//     because a closing session sends several, and nobody has chosen to abandon the node's data.
//   - Any other SIGHUP is ignored.
//   - SIGPIPE is ignored. Other commands keep the default, so that they exit quietly in `| head`.

// A command that writes an export or a backup to files must clean up before it exits:
//
//   - SIGHUP and SIGQUIT ask it to shut down, and take their usual effect afterward. A second SIGQUIT does so at once.
//   - SIGHUP stays ignored under nohup.
//   - SIGPIPE is ignored.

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

// postponedSignal holds back SIGHUP or SIGQUIT until a command has returned.
type postponedSignal struct {
	caught atomic.Int64 // the first of these signals, or 0
}

// catch makes these signals call shutDown from now on.
func (p *postponedSignal) catch(shutDown func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGQUIT)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
	go func() {
		first := <-signals
		p.caught.Store(int64(first.(syscall.Signal)))
		shutDown()
		time.Sleep(repeatedSignal)
		signal.Reset(syscall.SIGQUIT)
	}()
}

// raise ends the process with the signal that was caught, if any.
func (p *postponedSignal) raise() {
	if sig := syscall.Signal(p.caught.Load()); sig != 0 {
		signal.Reset(sig)
		dieFrom(sig)
	}
}

// cleanUpOnSignals is for a command that is about to write files which it must complete or remove. The command must
// return soon after its context is done.
func cleanUpOnSignals(cmd *cobra.Command) {
	if p, ok := cmd.Context().Value(invocationKey{}).(*invocation); ok {
		p.beforePartialFiles()
	}
}
