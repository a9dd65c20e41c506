package txn

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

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
	standByEvery    = 2 * time.Second
)

var errNotExecutor = notApplied(errors.New("the node is not the transaction executor"))

// route is where an origin sends its frames.
type route struct {
	executor string               // as of the last reply
	failed   map[string]time.Time // by node
	failures int                  // in a row
	answered time.Time
}

func (r *route) target(l *Layer) string {
	replaced := l.router.replaced()
	usable := func(name string) bool { return name != replaced && time.Since(r.failed[name]) > avoidFor }
	if r.executor != "" && usable(r.executor) && time.Since(r.answered) < rememberFor {
		return r.executor
	}
	replicas := l.node.Replicas(headKey)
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

func (r *route) send(ctx context.Context, l *Layer, message []byte) (answer *reply, err error) {
	to := r.target(l)
	if to == "" {
		err = notApplied(node.ErrNotReady)
	} else {
		answer, err = l.forward(ctx, to, message)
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
func (l *Layer) forward(ctx context.Context, to string, message []byte) (*reply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.router.takeover.Load().current, func() {
		if l.router.replaced() == to {
			cancel()
		}
	})()
	if to == l.node.Name() {
		return l.router.serve(ctx, message, true)
	}
	answer, err := l.node.Send(ctx, to, false, message)
	if err != nil {
		return nil, err
	}
	return Decode(answer).reply()
}

// Receive implements [node.TransactionLayer].
func (l *Layer) Receive(ctx context.Context, message []byte) ([]byte, error) {
	if len(message) == 0 {
		return nil, errMalformed
	}
	var answer Encoder
	switch message[0] {
	case frameMessage, relayedMessage:
		r, err := l.router.serve(ctx, bytes.Clone(message), false)
		if err != nil {
			return nil, err
		}
		answer.reply(r)
	case resultsMessage:
		d := Decode(bytes.Clone(message[1:]))
		session := d.Uint()
		r, err := d.reply()
		if err != nil {
			return nil, err
		}
		answer.presence(l.origin.deliver(session, r))
	case roomMessage:
		free, total := l.node.Room()
		answer.Int(int(free))
		answer.Int(int(total))
	case capacityMessage:
		answer.Int(l.cfg.Memory.Capacity())
	case waitersMessage:
		l.router.takeover.Swap(newTakeover(string(message[1:]))).end()
		answer.Uint(l.origin.resendWaiters())
	case orphansMessage:
		answer = l.findOrphans(ctx, Decode(message[1:]))
	case coldnessMessage:
		answer = l.rankTrees(ctx, Decode(message[1:]))
	case interruptMessage:
		answer.Bool(l.router.active() != nil && l.cfg.Memory.Interrupt())
	default:
		return nil, errMalformed
	}
	return answer, nil
}

// tell sends an urgent message to any node, and returns its answer, which is empty after an error.
func (l *Layer) tell(ctx context.Context, to string, message []byte) *Decoder {
	return l.ask(ctx, to, true, message)
}

// ask is tell for a message that need not be urgent.
func (l *Layer) ask(ctx context.Context, to string, urgent bool, message []byte) *Decoder {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var answer []byte
	if to == l.node.Name() {
		answer, _ = l.Receive(ctx, message)
	} else {
		answer, _ = l.node.Send(ctx, to, urgent, message)
	}
	return Decode(answer)
}

// tellAll is tell for all members that are up.
func (l *Layer) tellAll(ctx context.Context, message []byte) []*Decoder {
	members := l.node.Members()
	answers := make([]*Decoder, len(members))
	var asked sync.WaitGroup
	for i, name := range members {
		asked.Go(func() { answers[i] = l.tell(ctx, name, message) })
	}
	asked.Wait()
	return answers
}

// Interrupt calls [work.Pool.Interrupt] at the executor's node, and returns its result.
func (l *Layer) Interrupt(ctx context.Context) bool {
	return l != nil && l.node.Enabled(false) == nil && slices.ContainsFunc(l.tellAll(ctx, []byte{interruptMessage}), (*Decoder).Bool)
}

// router runs this node's executor, if it has one.
type router struct {
	l          *Layer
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
			e.run(ctx)
			pause(ctx, rand.N(takeoverBackOff))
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
		h, err := r.l.readHead(ctx)
		if err != nil {
			return nil, notApplied(err)
		}
		if at := r.handedOver.Load(); h.executor == "" && at != nil && time.Since(*at) < rememberFor && !r.l.preferred() {
			return nil, errNotExecutor
		}
		if h.executor != "" && h.executor != r.l.node.Name() {
			answer, err := r.l.forward(ctx, h.executor, append([]byte{relayedMessage}, message[1:]...))
			if err == nil {
				return answer, nil
			}
			if !errors.Is(err, peer.ErrNotSent) { // the frame may have run, and its origin must learn that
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
	e := newExecutor(r.l, h)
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

// standBy makes sure, even without requests, that some node finishes the work of an executor that
// has stopped. The head's first replica does that.
func (l *Layer) standBy(ctx context.Context) {
	for pause(ctx, standByEvery) {
		if l.deposed.Swap(false) {
			if _, err := l.Do(ctx, Request{Program: scanProgram}); err != nil {
				l.deposed.Store(true)
			}
		}
		if l.node.Enabled(false) != nil || l.router.active() != nil || !l.preferred() {
			continue
		}
		if h, err := l.readHead(ctx); err == nil && (h.unclean || h.trees || len(h.spans) > 0) {
			_, _ = l.Do(ctx, Request{Program: touchProgram}) // the next round tries again
		}
	}
}

// preferred reports whether this node coordinates the head, which saves an executor a hop.
func (l *Layer) preferred() bool {
	replicas := l.node.Replicas(headKey)
	return len(replicas) > 0 && replicas[0] == l.node.Name()
}
