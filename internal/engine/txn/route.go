package txn

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// No node is configured or elected as the executor. The journal's head names the last one. An origin
// sends its frames there, or else to a replica of the head. That replica relays them if it can still
// reach the executor, and otherwise takes over. Rival executors cost time, never safety.

const (
	avoidFor = 2 * time.Second // a node after a frame to it has failed
	// An origin trusts a reply's executor for this long, and so long a node that has handed over declines the role.
	rememberFor     = 2 * time.Second
	takeoverBackOff = 100 * time.Millisecond
)

var errNotExecutor = notApplied(errors.New("the node is not the transaction executor"))

// fullAttempts is how many frames must fail in a row before requests fail for lack of space. The first
// may have gone to the only node that is full.
const fullAttempts = 3

// unexecuted reports whether a frame has failed with an error of notApplied, so that no executor has run it.
func unexecuted(err error) bool {
	return errors.Is(err, peer.ErrNotSent) || errors.Is(err, kv.ErrFull)
}

// route is where an origin sends its frames.
type route struct {
	executor string               // as of the last reply
	failed   map[string]time.Time // by node
	failures int                  // in a row
	answered time.Time
}

func (r *route) target(at *endpoint) string {
	replaced := at.router.replaced()
	usable := func(name string) bool { return name != replaced && time.Since(r.failed[name]) > avoidFor }
	if r.executor != "" && usable(r.executor) && time.Since(r.answered) < rememberFor {
		return r.executor
	}
	replicas := at.l.node.Replicas(at.headKey)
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

func (r *route) send(ctx context.Context, at *endpoint, message []byte) (answer *reply, err error) {
	to := r.target(at)
	if to == "" {
		err = notApplied(node.ErrNotReady)
	} else {
		answer, err = at.forward(ctx, to, message)
	}
	if err == nil {
		r.executor, r.failures, r.answered = answer.executor, 0, time.Now()
		return answer, nil
	}
	if r.failures++; r.failed == nil {
		r.failed = map[string]time.Time{}
	}
	r.failed[to], r.executor = time.Now(), ""
	return nil, err
}

// backOff returns how long to wait after a failure.
func (r *route) backOff() time.Duration {
	return rand.N(min(time.Millisecond<<min(r.failures, 10), heartbeat))
}

// takeover is what a node knows of the last one. The replaced executor may not know yet, and could hold
// frames for longer than its successor waits for them. So it is avoided, and frames to it are cancelled.
type takeover struct {
	replaced string
	at       time.Time
	current  context.Context // ends at the next takeover
	end      context.CancelFunc
}

func newTakeover(replaced string) *takeover {
	current, end := context.WithCancel(context.Background())
	return &takeover{replaced, time.Now(), current, end}
}

// replaced returns the node of an executor that has just been replaced, or "".
func (r *router) replaced() string {
	if t := r.takeover.Load(); time.Since(t.at) <= avoidFor {
		return t.replaced
	}
	return ""
}

// forward returns a node's reply to a frame. The node may be this one.
func (at *endpoint) forward(ctx context.Context, to string, message []byte) (*reply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(at.router.takeover.Load().current, func() {
		if at.router.replaced() == to {
			cancel()
		}
	})()
	if to == at.l.node.Name() {
		return at.router.serve(ctx, message[len(at.prefix):], true)
	}
	// A frame that waits for a failed executor must not hold up those of other journals.
	answer, err := at.l.node.SendOn(ctx, to, uint8(at.number), message)
	if err != nil {
		return nil, err
	}
	return Decode(answer).reply()
}

// router runs this node's executor of a journal, if it has one.
type router struct {
	at         *endpoint
	current    atomic.Pointer[executor]
	starts     chan *executor
	stopped    chan struct{}
	handedOver atomic.Pointer[time.Time] // nil if never
	takeover   atomic.Pointer[takeover]
}

func (r *router) active() *executor { return r.current.Load() }

// run runs executors one after another.
func (r *router) run(ctx context.Context) {
	defer close(r.stopped)
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-r.starts:
			r.at.l.endpoints.executors.Add(1)
			e.run(ctx)
			r.at.l.endpoints.executors.Add(-1)
			sleep.For(ctx, rand.N(takeoverBackOff))
		}
	}
}

// serve answers a frame, and keeps the message. local says that the reply goes straight to this node's origin.
func (r *router) serve(ctx context.Context, message []byte, local bool) (*reply, error) {
	e := r.active()
	if e == nil {
		if message[0] == relayedMessage {
			return nil, errNotExecutor
		}
		h, err := r.at.readHead(ctx)
		if err != nil {
			return nil, notApplied(err)
		}
		if at := r.handedOver.Load(); h.executor == "" && at != nil && time.Since(*at) < rememberFor && !r.at.preferred() {
			return nil, errNotExecutor
		}
		if h.executor != "" && h.executor != r.at.l.node.Name() {
			answer, err := r.at.forward(ctx, h.executor, slices.Concat(r.at.prefix, []byte{relayedMessage}, message[1:]))
			if err == nil {
				return answer, nil
			}
			if !unexecuted(err) { // the frame may have run, and its origin must learn that
				r.start(ctx, &h)
				return nil, uncertain(err)
			}
		}
		if e = r.start(ctx, &h); e == nil {
			return nil, errNotExecutor
		}
	}
	f, err := decodeFrame(message[1:])
	if err != nil {
		return nil, err
	}
	return e.submit(ctx, f, local)
}

// start returns this node's executor. If it has none, one starts that replaces the one in h.
func (r *router) start(ctx context.Context, h *head) *executor {
	if ctx.Err() != nil {
		return nil
	}
	e := newExecutor(r.at, h)
	if !r.current.CompareAndSwap(nil, e) {
		return r.active()
	}
	select {
	case r.starts <- e:
	case <-r.stopped:
		e.end(errStopped)
	}
	return e
}
