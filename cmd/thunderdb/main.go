// Command thunderdb runs a node of a ThunderDB cluster, and talks to one.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// repeatedSignal is the time within which signals count as one. Programs such as timeout signal both
// their child and its process group, which must not keep a node from draining.
const repeatedSignal = 100 * time.Millisecond

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal asks for an orderly end, the second one enforces it.
	context.AfterFunc(ctx, func() { time.AfterFunc(repeatedSignal, stop) })
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
