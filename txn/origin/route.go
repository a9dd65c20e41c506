package origin

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
)

// An origin sends its frames to the node that answered last, or else to a replica of the journal's head. That
// replica relays them to the executor, or takes over.

const (
	// avoidFor is how long an origin avoids a node that has failed, or whose executor was replaced.
	avoidFor = 2 * time.Second
	// RememberFor is how long an origin trusts that the node which answered last is still the executor.
	RememberFor = 2 * time.Second
)

// route is what an origin knows about the way to the executor.
type route struct {
	// executor is the one in the last reply, which came at the time answered. It is "" after a failure.
	executor string
	answered time.Time
	// failed has the time of the last failure of each node.
	failed map[string]time.Time
	// failures counts the failures in a row.
	failures int
	// failingSince is when the first of them ended. It is zero once the origin has had nothing to send.
	failingSince time.Time
}

// backOff returns how long to wait after a failure.
func (r *route) backOff() time.Duration {
	return rand.N(sleep.Backoff{First: time.Millisecond, Max: format.Heartbeat}.Delay(r.failures))
}

// target returns the node for the next frame, or "" if the node has no ring yet.
func (o *Origin) target() string {
	r := &o.route
	replaced := o.replaced()
	usable := func(name string) bool { return name != replaced && time.Since(r.failed[name]) > avoidFor }
	if r.executor != "" && usable(r.executor) && time.Since(r.answered) < RememberFor {
		return r.executor
	}
	replicas := o.client.Node.Replicas(format.HeadKey(o.journal))
	if len(replicas) == 0 {
		return ""
	}
	if i := slices.IndexFunc(replicas, usable); i >= 0 {
		return replicas[i]
	}
	if len(replicas) > 1 {
		replicas = slices.DeleteFunc(replicas, func(name string) bool { return name == replaced })
	}
	return replicas[r.failures%len(replicas)]
}

// send returns the reply to a frame, and updates the route.
func (o *Origin) send(ctx context.Context, message []byte) (reply *format.Reply, err error) {
	to := o.target()
	if to == "" {
		err = format.NotApplied(node.ErrNotReady)
	} else {
		reply, err = o.Forward(ctx, to, message)
	}
	r := &o.route
	if err != nil {
		if r.failed == nil {
			r.failed = map[string]time.Time{}
		}
		r.failed[to] = time.Now()
		if r.failures == 0 || r.failingSince.IsZero() {
			r.failingSince = time.Now()
		}
		r.failures++
		r.executor = ""
		return nil, err
	}
	r.executor = reply.Executor
	r.answered = time.Now()
	r.failures = 0
	return reply, nil
}

// Forward returns a node's reply to a frame for the origin's journal. The node may be this one.
func (o *Origin) Forward(ctx context.Context, to string, message []byte) (*format.Reply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopWatching := context.AfterFunc(o.takeover.Load().current, func() {
		if o.replaced() == to {
			cancel()
		}
	})
	defer stopWatching()
	if to == o.client.Node.Name() {
		return o.local(ctx, message[len(o.prefix):])
	}
	// Each journal has its own channel, so that a frame which waits for a failed executor holds up no others.
	answer, err := o.client.Node.SendOn(ctx, to, uint8(o.journal), message)
	if err != nil {
		return nil, err
	}
	return format.Decode(answer).Reply()
}

// takeover is what a node knows about the last takeover. The replaced executor may not know of it yet, and could
// hold frames for longer than its successor waits for them. So it is avoided, and frames to it are cancelled.
type takeover struct {
	replaced string
	at       time.Time
	// current ends at the next takeover.
	current context.Context
	end     context.CancelFunc
}

func newTakeover(replaced string) *takeover {
	current, end := context.WithCancel(context.Background())
	return &takeover{replaced: replaced, at: time.Now(), current: current, end: end}
}

// NoteTakeover records that a new executor has replaced the one on a node, which may be "".
func (o *Origin) NoteTakeover(replaced string) {
	previous := o.takeover.Swap(newTakeover(replaced))
	previous.end()
}

// replaced returns the node of an executor that has just been replaced, or "".
func (o *Origin) replaced() string {
	if t := o.takeover.Load(); time.Since(t.at) <= avoidFor {
		return t.replaced
	}
	return ""
}
