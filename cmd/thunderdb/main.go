// Command thunderdb runs ThunderDB nodes, and is the command line client for using and administering a cluster.
// Run "thunderdb demo" to try it, or "thunderdb help" for a list of commands.
package main

import (
	"context"
	"log"
	"os"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/supervise"
)

func main() {
	supervise.RunIfHelper()
	extendProxyExceptions()
	p := newInvocation(os.Stdin, os.Stdout, os.Stderr)
	signalled, outlast := untilSignal(p.flush)
	p.outlastSignals = outlast
	ctx, shutDown := context.WithCancel(signalled)
	p.beforeNodes = func() {
		log.SetOutput(p.queuedErr) // Some libraries use the standard logger.
		surviveBrokenPipes()
		shutDownOnHangUp(ctx, shutDown, p.logger)
	}
	var postponed postponedSignal
	p.beforePartialFiles = func() {
		surviveBrokenPipes()
		postponed.catch(shutDown)
	}
	code := p.run(ctx, os.Args[1:])
	postponed.raise()
	os.Exit(code)
}
