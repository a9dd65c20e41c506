package main

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/internal/base/logqueue"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/server"
)

// flushTimeout is how long an exiting process waits for the readers of its queued output.
const flushTimeout = time.Second

// invocation connects a command to the standard streams. Most commands write to them directly. A command that
// runs nodes writes through queues, because a node must not depend on the reader of its log.
type invocation struct {
	stdin                io.Reader
	stdout, stderr       io.Writer
	queuedOut, queuedErr *logqueue.Queue
	logFlags             atomic.Pointer[logFlags] // They also apply to the messages of the process itself.

	// beforeNodes is called before a command that runs nodes, to change the state of the whole program.
	beforeNodes func()
	// beforePartialFiles is called before a command writes files that it must complete or remove.
	beforePartialFiles func()
	// outlastSignals keeps a second SIGINT or SIGTERM from killing the process.
	outlastSignals func()
}

// invocationKey is the context key of a command's invocation.
type invocationKey struct{}

func newInvocation(stdin io.Reader, stdout, stderr io.Writer) *invocation {
	p := &invocation{stdin: stdin, stdout: stdout, stderr: stderr, beforeNodes: func() {}, outlastSignals: func() {}}
	p.beforePartialFiles = func() {}
	p.queuedOut = logqueue.New(stdout, nil)
	p.queuedErr = logqueue.New(stderr, p.droppedNotice)
	p.logFlags.Store(newLogFlags("info"))
	return p
}

// run executes a command line, without the program's name, and returns the exit code. It reads the
// environment for flags that args do not set, and returns soon after ctx is done.
func (p *invocation) run(ctx context.Context, args []string) int {
	defer p.flush()
	stdout, flushOut := protect(p.stdout)
	defer flushOut()
	stderr, flushErr := protect(p.stderr)
	defer flushErr()
	root := newRootCommand()
	args = markNumbers(args)
	if cmd, err := checkFlagValues(root, args); err != nil {
		return report(stderr, cmd, args, err)
	}
	if cmd, err := checkRepeatedFlags(root, args); err != nil {
		return report(stderr, cmd, args, err)
	}
	root.SetArgs(args)
	root.SetIn(p.stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	prepare := root.PersistentPreRunE
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Annotations[runsNodesKey] != "" {
			p.beforeNodes()
			root.SetOut(divert(stdout, p.queuedOut))
			root.SetErr(divert(stderr, p.queuedErr))
		}
		return prepare(cmd, args)
	}
	ctx = nodehttp.WithPingFirst(ctx)
	cmd, err := root.ExecuteContextC(context.WithValue(ctx, invocationKey{}, p))
	return report(root.ErrOrStderr(), cmd, args, err)
}

// flush waits for queued output, for at most flushTimeout. It may be called while run is in progress.
func (p *invocation) flush() {
	ctx, cancel := context.WithTimeout(context.Background(), timelimit.Of(flushTimeout))
	defer cancel()
	p.queuedOut.Flush(ctx)
	p.queuedErr.Flush(ctx)
}

func (p *invocation) logger() hclog.Logger { return p.logFlags.Load().logger(p.queuedErr) }

// droppedNotice returns the line that marks a gap in the log, at any --log-level.
func (p *invocation) droppedNotice(lines int64) []byte {
	var notice bytes.Buffer
	logger := p.logFlags.Load().logger(&notice)
	logger.SetLevel(hclog.Warn)
	logger.Warn("dropped log lines, because standard error was blocked, closed or full", "lines", lines)
	return notice.Bytes()
}

// runsNodesKey is the annotation that runsNodes sets.
const runsNodesKey = "runs-nodes"

// runsNodes marks a command whose output is queued, and which handles signals as a node does.
func runsNodes(cmd *cobra.Command) *cobra.Command {
	annotateCommand(cmd, runsNodesKey, "true")
	return cmd
}

// outlastSignals is for a command that passes signals on to a child process, and must not exit before that.
func outlastSignals(cmd *cobra.Command) {
	if p, ok := cmd.Context().Value(invocationKey{}).(*invocation); ok {
		p.outlastSignals()
	}
}

// setLogging gives the nodes of a command their logger, and the metric of dropped lines.
func setLogging(cmd *cobra.Command, cfg *server.Config, flags *logFlags) {
	cfg.Logger = flags.logger(cmd.ErrOrStderr())
	if p, ok := cmd.Context().Value(invocationKey{}).(*invocation); ok {
		p.logFlags.Store(flags)
		cfg.Metrics = logqueue.Metrics(p.queuedOut, p.queuedErr)
	}
}
