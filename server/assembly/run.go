package assembly

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/redisapi"
)

// errUnexpectedStop is returned if a part has stopped without an error. nil would say that the node has left the cluster.
var errUnexpectedStop = errors.New("a part of the node has stopped unexpectedly")

// lingerAfterLeave is how long a node still answers after it has left. The leave command polls it for the result, and
// may be unable to reach any other member.
const lingerAfterLeave = time.Second

// Listeners are those of a process, with TLS if the node uses it. Only Peer and HTTP are required.
type Listeners struct {
	Peer, HTTP, Redis, Sentinel net.Listener
	RedisCluster, RedisStandby  net.Listener
}

// Part is a component of a running process.
type Part struct {
	// Name is the prefix of the part's error.
	Name string
	// Run returns when its context is canceled and it has finished its work. If it returns earlier, the process stops.
	Run func(context.Context) error
}

// Run runs the process until ctx is canceled, the node has left the cluster, or a part fails. It returns nil in the
// first two cases, unless a part fails while it stops. Pass any other result to [Decide].
//
// users are additional parts that use the node or its engines, and therefore stop before them. Run closes the listeners
// and the node, and leaves the store open.
func (p *Process) Run(ctx context.Context, listeners Listeners, users ...Part) error {
	ctx, _ = task.Collect(ctx) // The node reports the tasks of all parts.
	// The parts outlive ctx, because they stop one after the other.
	detached := context.WithoutCancel(ctx)
	partExited, notifyExit := context.WithCancel(detached)
	defer notifyExit()
	var running []runningPart
	for _, part := range p.parts(listeners, users) {
		running = append(running, startPart(detached, part, notifyExit))
	}

	unexpected := false
	left := false
	select {
	case <-ctx.Done():
		p.cfg.Logger.Info("stopping")
		p.drainBeforeShutdown(partExited)
	case <-p.Node.Left():
		p.cfg.Logger.Info("stopping: this node has left the cluster")
		left = true
		sleep.For(ctx, lingerAfterLeave)
	case <-partExited.Done():
		p.cfg.Logger.Info("stopping")
		unexpected = true
	}

	p.Node.Stopping()
	var errs []error
	for _, part := range slices.Backward(running) {
		err := part.stop()
		if left && errors.Is(err, context.DeadlineExceeded) { // After a failure, a supervisor would make the node join again.
			p.cfg.Logger.Warn("some requests did not finish before the node stopped", "error", err)
			continue
		}
		errs = append(errs, err)
	}
	p.Node.Close()
	err := errors.Join(errs...)
	if err == nil && unexpected {
		return errUnexpectedStop
	}
	return err
}

// parts returns all parts in the order in which they start. They stop in the reverse order: clients are drained while
// the node still answers, and peers are answered while the pool still knows this node.
func (p *Process) parts(listeners Listeners, users []Part) []Part {
	parts := []Part{
		{"membership", p.pool.Run},
		{"node", func(ctx context.Context) error { return p.Node.Run(ctx, listeners.Peer) }},
		{"transactions", p.Service.Transactions.Run},
		{"watch", p.Service.Watches.Run},
		{"notifications", p.Service.Notifications.Run},
		{"field expiry", p.fields.Run},
		{"large keys", p.largeKeys.Run},
		{"top", p.Service.Top.Run},
		{"http", func(ctx context.Context) error { return p.http.Serve(ctx, listeners.HTTP) }},
	}
	parts = append(parts, users...)
	if listeners.Redis != nil || listeners.RedisCluster != nil {
		serve := func(ctx context.Context) error {
			return p.Redis.ServeAll(ctx, redisapi.Listeners{
				Redis: listeners.Redis, Sentinel: listeners.Sentinel, Cluster: listeners.RedisCluster, Standby: listeners.RedisStandby,
			})
		}
		parts = append(parts, Part{"redis", serve})
	}
	if p.startup != nil { // Waiting requests are released before the clients are drained.
		parts = append(parts, Part{"startup", p.holdRequests})
	}
	// Sentinel stops first, so that its clients learn where to go.
	return append(parts, Part{"sentinel", p.Redis.RunSentinel})
}

// runningPart is a part that has been started.
type runningPart struct {
	cancel context.CancelFunc
	result chan error
}

// startPart runs a part in a goroutine, which calls exited when the part has returned.
func startPart(ctx context.Context, part Part, exited func()) runningPart {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() {
		err := part.Run(ctx)
		if err != nil {
			err = fmt.Errorf("%s: %w", part.Name, err)
		}
		exited()
		result <- err
	}()
	return runningPart{cancel: cancel, result: result}
}

// stop cancels the part, waits for it, and returns its error.
func (r runningPart) stop() error {
	r.cancel()
	return <-r.result
}
