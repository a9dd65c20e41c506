// Command thunderdb runs a node of a ThunderDB cluster, and talks to one.
package main

import (
	"context"
	"log"
	"os"
)

func main() {
	p := newInvocation(os.Stdin, os.Stdout, os.Stderr)
	ctx, shutDown := context.WithCancel(untilSignal(p.flush))
	p.beforeNodes = func() {
		log.SetOutput(p.queuedErr) // Some libraries use the standard logger.
		surviveBrokenPipes()
		shutDownOnHangUp(ctx, shutDown, p.logger)
	}
	os.Exit(p.run(ctx, os.Args[1:]))
}
