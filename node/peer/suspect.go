package peer

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/kv"
)

// A paused process keeps its connections open, and gossip takes seconds to notice it. A caller
// that can use another replica gives up much sooner, but must tell a paused peer from a busy one.
// So it probes the peer with a small read, on a lane that waits for no fsync and no third node. If
// that lane is busy, it uses the lane of messages, which does not wait for the store at all.
const (
	probeEvery = 100 * time.Millisecond
	// suspectAfter is how long a probed peer may stay silent on all lanes before it becomes suspect.
	suspectAfter = 500 * time.Millisecond
	// suspectFor is how long a suspect peer is avoided, unless data arrives from it sooner.
	suspectFor = 10 * time.Second
)

var errUnresponsive = errors.New("no response for " + suspectAfter.String())

// DoWhileResponsive performs a call like [Client.Do], but fails with ErrUnavailable once the peer has sent
// nothing at all for half a second, or is cut off from the nodes that the call needs. The peer may still
// perform the call.
func (c *Client) DoWhileResponsive(ctx context.Context, call *Call) error {
	if err := c.doOnceWhileResponsive(ctx, call); err != nil {
		return err
	}
	if again := repetition(call); again != nil {
		return c.doOnceWhileResponsive(ctx, again)
	}
	return nil
}

func (c *Client) doOnceWhileResponsive(ctx context.Context, call *Call) error {
	if c.cannotServe(call.Lane) {
		return &unsent{c.failure(errCutOff)}
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(c.timeout(call))
	}
	p, err := c.begin(ctx, call, deadline)
	if p == nil {
		return err
	}
	patience := patienceFor(ctx, p)
	// Count intervals instead of elapsed time, so that a pause of this process is not blamed on the peer.
	for heard, silent := c.lastHeard(), time.Duration(0); silent < suspectAfter && (silent == 0 || !c.Suspect(time.Now())); {
		interrupted := httpconn.Cancelled(ctx)
		if time.Until(deadline) <= probeEvery {
			interrupted = ctx.Done() // Done may start a timer, so call it only near the deadline.
		}
		if p.endsWithin(probeEvery, interrupted) {
			return c.calls.put(p)
		}
		if ctx.Err() != nil {
			return c.abandon(ctx, p)
		}
		if c.cannotServe(call.Lane) {
			return c.giveUp(p, errCutOff)
		}
		if patience.isOverdueAfter(probeEvery) {
			return c.giveUp(p, timelimit.ErrOverdue)
		}
		silent += probeEvery
		if c.lastHeard() != heard {
			heard = c.lastHeard()
			silent = 0
		} else {
			c.probe()
		}
	}
	c.suspected.Store(c.age(time.Now()))
	return c.giveUp(p, errUnresponsive)
}

// askWhileResponsive implements [Question.AskWhileResponsive].
func (c *Client) askWhileResponsive(ctx context.Context, question string, in, out any) error {
	if c.Suspect(time.Now()) {
		c.probe()
		return &unsent{c.failure(errUnresponsive)}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- c.ask(ctx, question, in, out) }()
	for heard, silent := c.lastHeard(), time.Duration(0); silent < suspectAfter; {
		select {
		case err := <-done:
			return err
		case <-time.After(probeEvery):
		}
		silent += probeEvery
		if c.lastHeard() != heard {
			heard = c.lastHeard()
			silent = 0
		} else {
			c.probe()
		}
	}
	cancel()
	if <-done == nil {
		return nil
	}
	c.suspected.Store(c.age(time.Now()))
	return c.failure(errUnresponsive)
}

// giveUp takes p out of its lane, and returns the call's error.
func (c *Client) giveUp(p *pending, cause error) error {
	switch why, left := p.lane.leave(p); {
	case !left:
		<-p.done
		return c.calls.put(p)
	case why != nil:
		return &unsent{c.failure(cause)}
	}
	return c.failure(cause)
}

// Suspect reports whether a call gave up on the peer recently, and nothing has arrived from it since.
func (c *Client) Suspect(now time.Time) bool {
	since := c.suspected.Load()
	return since != 0 && c.age(now)-since < int64(suspectFor) && c.lastHeard() < since
}

// lastHeard returns the client's age when anything last came from the peer.
func (c *Client) lastHeard() (age int64) {
	age = c.transferred.Load()
	for _, l := range c.lanes.all() {
		age = max(age, l.heard.Load())
	}
	return age
}

// probe sends a small read to check that the peer is running, and does not wait. Any reply, even an error, updates
// lastHeard.
func (c *Client) probe() {
	for _, lane := range [...]Lane{ReplicaReads, Messages} {
		if c.lanes.all()[lane].asked.Load() == 0 {
			call := &Call{Lane: lane, Ops: []kv.Op{{Verb: kv.Get, Blind: true}}, Results: make([]kv.Result, 1)}
			_, _ = c.begin(c.ctx, call, time.Now().Add(c.cfg.Stall))
			return
		}
	}
}
