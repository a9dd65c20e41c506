package client

// A machine that is off and a process that is frozen report no error. The client handles them by these rules:
//
//  1. If a node sends nothing while an attempt waits for it, requests avoid it until it answers again. It is probed
//     at once, so a healthy node with a slow request is avoided for only one round trip.
//  2. The attempt is abandoned only if the node ignores that probe while another node answers one promptly.
//     So an attempt keeps its whole time limit if the client's link is slow, or if all nodes are silent.
//  3. A write that may have been sent waits for its time limit, unless its attempt is brief (see repeat.go).
//  4. A probe that waits for a connection of a full pool has not been ignored. Only attempts that have no connection
//     either are then abandoned, and streams that have missed their heartbeats.

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// An attempt's patience is how long it waits for a node to answer, and then for the probes. Within these bounds it
// is a quarter of the attempt's time limit, which leaves half of the time for another node.
const (
	minPatience = 25 * time.Millisecond
	maxPatience = 500 * time.Millisecond
)

// patienceOf returns the patience of an attempt that begins now under ctx.
func patienceOf(ctx context.Context) time.Duration {
	patience := timelimit.Of(maxPatience)
	if end, ok := ctx.Deadline(); ok {
		return max(minPatience, min(patience, time.Until(end)/4))
	}
	return patience
}

var errAbandoned = fmt.Errorf("%w: the node does not answer", ErrTimeout)

// failover says what an attempt may do about a silent node. With the zero value, it only waits.
type failover struct {
	nodes   []*endpoint // all that could serve the request
	movable bool        // The caller will try another node if the attempt is abandoned.
	// streamSilence is how long the node may be silent once a stream has begun. With 0, the watchdog stops at the
	// response's headers.
	streamSilence time.Duration
}

// watchdog applies the rules above to one attempt.
type watchdog struct {
	prober   *prober
	node     *endpoint
	plan     failover
	write    bool
	brief    bool     // The write moves like a read.
	delivery delivery // traced for a read only if the pool may be full
	cancel   context.CancelFunc
	patience time.Duration

	mu         sync.Mutex // guards the fields below
	state      attemptState
	timer      *time.Timer
	progressed time.Time // when the attempt began, or last read from its stream
	standby    *endpoint // the other node that the previous check probed, or nil
	checked    time.Time // when it did
}

type attemptState int

const (
	unwatched attemptState = iota
	awaitingResponse
	streaming
	abandoned
)

// start begins to watch the attempt that runs under ctx, unless it has no other node to go to.
func (w *watchdog) start(ctx context.Context) {
	if len(w.plan.nodes) < 2 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = awaitingResponse
	w.progressed = time.Now()
	w.patience = patienceOf(ctx)
	w.timer = time.AfterFunc(w.patience, w.check)
}

// responded records that the response's headers have arrived, and returns the body to read in place of body.
func (w *watchdog) responded(body io.ReadCloser) io.ReadCloser {
	w.node.recordAnswer()
	if w.plan.streamSilence == 0 {
		w.stop()
		return body
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state == awaitingResponse {
		w.state = streaming
	}
	return streamBody{body, w}
}

// stop ends the checks, and returns the state that the attempt was in.
func (w *watchdog) stop() attemptState {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := w.state
	if last == awaitingResponse || last == streaming {
		w.timer.Stop()
		w.state = unwatched
	}
	return last
}

// check runs whenever the timer expires.
func (w *watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state == unwatched {
		return
	}
	silence := min(time.Since(w.progressed), time.Since(w.node.lastAnswer()))
	allowed := w.patience
	if w.state == streaming {
		allowed = w.plan.streamSilence
	}
	if w.node.answeredSince(w.checked) { // It has answered the probe.
		w.standby = nil
	}
	if silence < allowed {
		w.timer.Reset(allowed - silence)
		return
	}
	w.prober.suspect(w.node)
	if w.standbyAnswered() && w.release(silence) {
		w.state = abandoned
		w.cancel()
		return
	}
	w.probeStandby()
	w.timer.Reset(w.patience)
}

// release reports whether the attempt may be abandoned. It withdraws a write that is to go to another node.
func (w *watchdog) release(silence time.Duration) bool {
	if w.plan.movable && w.write && w.delivery.withdraw() {
		return true
	}
	streamIsOverdue := w.plan.streamSilence > 0 && silence >= w.plan.streamSilence
	if w.write && !w.brief { // An import has no heartbeats.
		return streamIsOverdue && w.probeIsIgnored()
	}
	if streamIsOverdue {
		return true
	}
	return w.plan.movable && (w.probeIsIgnored() || w.delivery.isConnecting())
}

// probeIsIgnored reports whether the silent node has had time to answer its probe.
func (w *watchdog) probeIsIgnored() bool {
	wait := w.node.probeWait.Load()
	return wait == nil || !wait.lastedUntil(time.Now().Add(-w.patience/2))
}

// standbyAnswered reports whether the standby has promptly answered a probe since the previous check.
func (w *watchdog) standbyAnswered() bool {
	if w.standby == nil {
		return false
	}
	probe := w.standby.lastProbe.Load()
	return probe != nil && !probe.ended.Before(w.checked) && probe.took < w.patience
}

// probeStandby probes the node that would get the next attempt, if any is available.
func (w *watchdog) probeStandby() {
	if w.standby != nil && !w.standby.answeredSince(w.checked) {
		w.prober.suspect(w.standby)
	}
	w.checked = time.Now()
	w.standby = w.prober.nextAvailable(w.plan.nodes, slices.Index(w.plan.nodes, w.node)+1, w.checked)
	if w.standby != nil {
		w.prober.start(w.standby)
	}
}

// streamBody tells a watchdog of a stream's progress. That is no answer of the node, because the data may be old.
type streamBody struct {
	io.ReadCloser
	dog *watchdog
}

// Read implements io.Reader.
func (b streamBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.dog.mu.Lock()
	defer b.dog.mu.Unlock()
	b.dog.progressed = time.Now()
	b.dog.standby = nil
	return n, err
}
