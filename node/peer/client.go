package peer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
)

// laneCount is how many lanes there are.
const laneCount = 6

// Client is the way to one peer. It connects when it is first used and again
// after each failure. All its methods are safe for concurrent use.
type Client struct {
	cfg     ClientConfig
	name    string
	addr    string
	storage uint64
	log     hclog.Logger
	http    *http.Client  // of the control calls
	scans   chan struct{} // It has a place for each of scansAtOnce.
	lanes   laneSet
	calls   pool
	born    time.Time
	ahead   atomic.Bool // what Ahead returns
	full    error       // of a call that there is no room for

	suspected   atomic.Int64 // the client's age when the peer was last found unresponsive; see Suspect
	failed      atomic.Int64 // its age when a connection last failed
	transferred atomic.Int64 // its age when a transfer last made progress; see progress.go
	reports     cutOffReports
	slow        atomic.Bool // what Slow returns
	timing      probeTiming
	distance    distance.Link
	extraConns  atomic.Int32 // It counts those of all lanes; see window.go.

	ctx   context.Context // ends with Close
	stop  context.CancelFunc
	group sync.WaitGroup // what the lanes run
}

// NewClient returns the way to the node called name, whose peer listener is at
// addr and whose storage identity is storage; 0 is any. It does not connect
// yet.
func NewClient(cfg ClientConfig, name, addr string, storage uint64) *Client {
	c := &Client{cfg: cfg.withDefaults(), name: name, addr: addr, storage: storage, born: time.Now()}
	c.full = &unsent{fmt.Errorf("%s: %w", name, ErrOverloaded)}
	c.log = c.cfg.Logger.With("peer", name, "addr", addr)
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.http = &http.Client{Transport: newTransport(c.dial, c.cfg.Handshake)}
	c.scans = make(chan struct{}, scansAtOnce)
	c.lanes.init(c)
	return c
}

// Do performs a call on the peer. On nil, call.Results is filled, and what
// became of each operation stands there. Otherwise nothing is known to have
// been done, the results mean nothing, and the error is one of
//   - ErrUnavailable: the peer could not be reached, or ended in between, or
//     took nothing of the call before its deadline
//   - ErrForeign: something else than the peer was reached
//   - ErrOverloaded: there was no room in the queue until ctx ended or, on the
//     lanes of replicas, when the call came
//   - kv.ErrTooLarge: an operation is above the limit of a frame
//   - the error of ctx
//
// It is ErrNotSent besides where nothing of the call can have reached the peer.
// As soon as Do has returned, the call's buffers are the caller's again.
func (c *Client) Do(ctx context.Context, call *Call) error {
	return c.complete(ctx, call, c.doOnce(ctx, call))
}

// complete returns the error of a call that has ended with err. It first fetches any values that were withheld.
func (c *Client) complete(ctx context.Context, call *Call, err error) error {
	if err != nil {
		return err
	}
	if again := repetition(call); again != nil {
		return c.doOnce(ctx, again)
	}
	return nil
}

func (c *Client) doOnce(ctx context.Context, call *Call) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout(call))
		defer cancel()
		deadline, _ = ctx.Deadline()
	}
	p, err := c.begin(ctx, call, deadline)
	if p == nil {
		return err
	}
	// The call's own timer is reused, so it costs less than one of ctx.
	if p.endsWithin(time.Until(deadline), httpconn.Cancelled(ctx)) {
		return c.calls.put(p)
	}
	return c.await(ctx, p)
}

// DoWithin is [Client.Do] for a caller that has something else to do if the call takes longer than
// patience, or than ctx's deadline. It returns rest then, which must be called, on any goroutine, and
// ends as Do does. That ctx is cancelled is noticed only by rest.
func (c *Client) DoWithin(ctx context.Context, call *Call, patience time.Duration) (rest func() error, err error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(c.timeout(call))
	}
	p, err := c.begin(ctx, call, deadline)
	if p == nil {
		return nil, err
	}
	if p.endsWithin(min(patience, time.Until(deadline)), nil) {
		if err := c.calls.put(p); err != nil || repetition(call) == nil {
			return nil, err
		}
		return func() error { return c.complete(ctx, call, nil) }, nil
	}
	return func() error {
		limited, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		return c.complete(ctx, call, c.await(limited, p))
	}, nil
}

// begin puts a call on its way. It returns nil if that has ended already.
func (c *Client) begin(ctx context.Context, call *Call, deadline time.Time) (*pending, error) {
	if err := c.check(call); err != nil || len(call.Ops) == 0 {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, &unsent{fmt.Errorf("%s: %w", c.name, err)}
	}
	p := c.calls.get(call, deadline)
	p.lane = c.lanes.of(call, p.size)
	s, err := p.lane.enter(p)
	if err != nil {
		_ = c.calls.put(p)
		return nil, err
	}
	if s != nil {
		runtime.Gosched() // runnable goroutines may add their calls to the frame, which costs much more than a call
		s.transmit()
	}
	return p, nil
}

// await waits for the end of a call, or of ctx.
func (c *Client) await(ctx context.Context, p *pending) error {
	select {
	case <-p.done:
		return c.calls.put(p)
	case <-ctx.Done():
		return c.abandon(ctx, p)
	}
}

// abandon takes p out of its lane, for ctx has ended, and returns the call's error.
func (c *Client) abandon(ctx context.Context, p *pending) error {
	why, left := p.lane.leave(p)
	if !left {
		<-p.done
		return c.calls.put(p)
	}
	err := ctx.Err()
	switch {
	case why == nil:
		return fmt.Errorf("%s: %w", c.name, err)
	case errors.Is(err, context.DeadlineExceeded):
		return &unsent{fmt.Errorf("%s: %w before the deadline", c.name, why)}
	}
	return &unsent{fmt.Errorf("%s: %w", c.name, err)}
}

// Silent returns for how long something has been asked of the peer by Do and
// nothing come back, not even word that it is at work; 0 where nothing is asked.
// It is cheap: for choosing whom to ask.
func (c *Client) Silent(now time.Time) time.Duration {
	age, longest := c.age(now), time.Duration(0)
	for _, l := range c.lanes.all() {
		if !l.carriesTimedProbes() { // No request waits behind those.
			longest = max(longest, l.silent(age))
		}
	}
	return longest
}

// Ahead reports whether the peer's wall clock was too far ahead of this node's
// when it last answered: what it coordinates is refused then, see ErrClock.
func (c *Client) Ahead() bool { return c.ahead.Load() }

// age returns how old the client is at now, in nanoseconds; never 0.
func (c *Client) age(now time.Time) int64 { return 1 + int64(now.Sub(c.born)) }

// check returns the error of a call that cannot be sent.
func (c *Client) check(call *Call) error {
	if call.Lane >= laneCount || len(call.Results) != len(call.Ops) {
		return fmt.Errorf("%s: invalid call: lane %d, %d operations, room for %d results",
			c.name, call.Lane, len(call.Ops), len(call.Results))
	}
	limit := c.cfg.MaxFrame - frameOverhead
	if slices.ContainsFunc(call.Ops, func(op kv.Op) bool { return opSize(&op) > limit }) {
		return fmt.Errorf("%s: %w: above the %d bytes of a frame", c.name, kv.ErrTooLarge, limit)
	}
	return nil
}

// Close ends all connections, fails what waits with ErrUnavailable, and
// returns once the client's goroutines have ended. Its error is always nil.
func (c *Client) Close() error {
	c.stop()
	c.lanes.close()
	c.group.Wait()
	c.http.CloseIdleConnections()
	return nil
}

// failure returns the error of a call that err kept from being answered. What
// err wraps is dropped: "unavailable" must not be taken for anything else.
func (c *Client) failure(err error) error {
	if errors.Is(err, ErrForeign) {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return fmt.Errorf("%s: %w: %s", c.name, ErrUnavailable, err.Error())
}
