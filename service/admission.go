package service

import (
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Each call to the node for a network client's keys holds a ticket of Engines.Gate, unless it may block.
//
// A request can only be refused before its first call. For a session with a Limit, that call decides. A Redis
// connection asks with TryTurn and AwaitTurn before it plans its first command, and its calls are never refused.
// If its client leaves, a request can be dropped until it has written something.
//
// A wide call to an executor gives up that turn, and waits for one by its weight.

// defaultQueue is the capacity of a gate that the node does not supply.
const defaultQueue = 1 << 16

// Admission takes a session's calls through the gate.
type Admission struct {
	// RepliesOff, unless it is nil, reports whether the client has asked for no reply to its current command.
	RepliesOff func() bool
	// Replan, unless it is nil, is called when operations have waited for an executor, and may renew their expiries.
	Replan func()

	session *Session
	// ticket is for the current call, or for the next one after TryTurn or AwaitTurn.
	ticket overload.Ticket
	// begun is set by the first call.
	begun bool
	// refusal fails all further calls, so that a batch has no gaps.
	refusal error
	// dropped is set once the gate has dropped a call because the client had left.
	dropped bool
}

// overloadError is the error of a request that the gate has refused.
type overloadError struct{ reason error }

func (e overloadError) Error() string { return e.reason.Error() + "; nothing was changed" }

func (e overloadError) Unwrap() []error {
	return []error{client.ErrOverloaded, resp.Error("TRYAGAIN " + e.Error())}
}

// TryTurn admits the session's next call if that needs no wait. If no call follows, the caller must call EndTurn.
func (a *Admission) TryTurn(kind overload.Kind) bool {
	if !a.ticket.Held() {
		a.ticket = a.session.Gate.TryEnter(kind)
	}
	return a.ticket.Held()
}

// AwaitTurn waits after TryTurn has failed, and reports whether the process was paused meanwhile. It adds
// the connection to req. Its errors are those of [overload.Gate.Wait].
func (a *Admission) AwaitTurn(req overload.Request) (paused bool, err error) {
	conn := a.session.room.Conn
	req.NewConnection = conn.Age(time.Now()) < time.Second
	req.MustRun = a.mustRun()
	req.Client = func() socket.State { return socket.Of(conn.Conn) }
	a.ticket, err = a.session.Gate.Wait(a.session.ctx, req)
	if errors.Is(err, overload.ErrAbandoned) {
		a.dropped = true
	}
	return a.ticket.Paused, err
}

// mustRun reports whether the current call runs even if its client leaves.
func (a *Admission) mustRun() bool {
	return a.session.Unrepeatable || (a.RepliesOff != nil && a.RepliesOff())
}

// Dropped reports whether the gate has dropped a call because the client had left. No later command may run then.
func (a *Admission) Dropped() bool { return a.dropped }

// EndTurn releases a turn that no call has used.
func (a *Admission) EndTurn() { a.ticket.Release(false) }

// admit waits until the session may call the node. If it returns nil, endCall must follow.
func (a *Admission) admit(kind overload.Kind) error {
	if a.bypasses() {
		return a.refusal
	}
	if a.session.trace != nil && a.session.trace.script {
		kind = overload.Script
	}
	if !a.TryTurn(kind) {
		a.await(overload.Request{Kind: kind})
	}
	a.begun = true
	return a.refusal
}

// bypasses reports whether the session's calls do not ask the gate.
func (a *Admission) bypasses() bool { return a.refusal != nil || a.session.room.Conn == nil }

// admitWork is admit for a call to an executor.
func (a *Admission) admitWork(w overload.Work) error {
	if !w.Weighed() {
		return a.admit(overload.Transaction)
	}
	if wait := a.tryWeighed(w); wait != nil {
		a.await(*wait)
	}
	a.begun = true
	return a.refusal
}

// tryWeighed takes the ticket for a call to an executor if that is weighed. If the call has to wait, it returns
// the request for await.
func (a *Admission) tryWeighed(w overload.Work) *overload.Request {
	if a.bypasses() || a.ticket.Weighed() || !w.Weighed() {
		return nil
	}
	hadTurn := a.ticket.Held()
	a.EndTurn()
	a.ticket = a.session.Gate.TryEnterWeighed(&w)
	if a.ticket.Held() {
		return nil
	}
	return &overload.Request{Work: new(w), HadTurn: hadTurn}
}

// await waits for a ticket, or sets the refusal.
func (a *Admission) await(req overload.Request) {
	if a.session.oneShot {
		a.refusal = a.awaitWithinTimeout(req)
	} else {
		a.refusal = a.awaitOutsideTimeout(req)
	}
}

// awaitWithinTimeout waits in a session with a Limit, whose client relies on no write starting after the deadline.
func (a *Admission) awaitWithinTimeout(req overload.Request) error {
	from := a.session.Arrival
	if from.IsZero() {
		from = time.Now()
	}
	req.Required = a.begun
	req.Deadline = lastStart(from, a.session.timeout)
	if _, err := a.AwaitTurn(req); err != nil {
		return overloadError{err}
	}
	return nil
}

// awaitOutsideTimeout waits for as long as it takes. That counts against the call's timeout only if the process was paused.
func (a *Admission) awaitOutsideTimeout(req overload.Request) error {
	began := time.Now()
	req.Required = !req.HadTurn || a.mustRun() // A turn is that of an exchange's first command.
	paused, err := a.AwaitTurn(req)
	switch {
	case err != nil:
		return overloadError{err}
	case paused && a.session.Arrival.IsZero():
		a.session.Arrival = began
	case !paused && !a.session.Arrival.IsZero():
		a.session.Arrival = a.session.Arrival.Add(time.Since(began))
	}
	return nil
}

// endCall releases a call's ticket. Long scripts and waits for memory are not measured, unless the call is weighed:
// package work limits those, and lets other requests pass them.
func (a *Admission) endCall(succeeded bool) {
	const long = 200 * time.Millisecond
	spent := a.session.work.holder.Spent()
	reflectsLoad := a.ticket.Weighed() || spent.Running+spent.Memory < long
	a.ticket.Release(succeeded && reflectsLoad)
}

// served reports whether a call with this error has run to its end, so that its duration reflects the load.
func served(err error) bool {
	return err == nil || errors.Is(err, kv.ErrNotFound) || errors.Is(err, kv.ErrPrecondition)
}

func allServed(replies []node.Reply) bool {
	for i := range replies {
		if !served(replies[i].Err) {
			return false
		}
	}
	return true
}
