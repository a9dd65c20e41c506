package service

import (
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/overload"
	"github.com/thunderdb/thunderdb/internal/base/socket"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Each call to the node for a network client's keys holds a ticket of Engines.Gate, unless it may block.
//
// A request can only be refused before its first call. For a session with a Limit, that call decides. A Redis
// connection asks with TryTurn and AwaitTurn before it plans its first command, and its calls are never refused.
// If its client leaves, a request can be dropped until it has written something.

// defaultQueue is the capacity of a gate that the node does not supply.
const defaultQueue = 1 << 16

// admission is a session's state at the gate.
type admission struct {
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

// KindOf returns the kind of a command on keys, and false if it bypasses the gate.
func (s *Session) KindOf(j *Job) (kind overload.Kind, gated bool) {
	switch route := s.Route(j); {
	case route == Blocking:
		return 0, false
	case route != Executor && j.Data.Access == command.Read:
		return overload.Read, true
	case route == PerKey:
		return overload.Write, true
	}
	return overload.Transaction, true
}

// TryTurn admits the session's next call if that needs no wait. If no call follows, the caller must call EndTurn.
func (s *Session) TryTurn(kind overload.Kind) bool {
	if !s.admission.ticket.Held() {
		s.admission.ticket = s.Gate.TryEnter(kind)
	}
	return s.admission.ticket.Held()
}

// AwaitTurn waits after TryTurn has failed, and reports whether the process was paused meanwhile. It adds
// the connection to req. Its errors are those of [overload.Gate.Wait].
func (s *Session) AwaitTurn(req overload.Request) (paused bool, err error) {
	conn := s.usage.room.Conn
	req.NewConnection = conn.Age(time.Now()) < time.Second
	req.MustRun = s.Unrepeatable || s.RepliesOff != nil && s.RepliesOff()
	req.Client = func() socket.State { return socket.Of(conn.Conn) }
	s.admission.ticket, err = s.Gate.Wait(s.ctx, req)
	if errors.Is(err, overload.ErrAbandoned) {
		s.admission.dropped = true
	}
	return s.admission.ticket.Paused, err
}

// Dropped reports whether the gate has dropped a call because the client had left. No later command may run then.
func (s *Session) Dropped() bool { return s.admission.dropped }

// EndTurn releases a turn that no call has used.
func (s *Session) EndTurn() { s.admission.ticket.Release(false) }

// admit waits until the session may call the node. If it returns nil, endCall must follow.
func (s *Session) admit(kind overload.Kind) error {
	a := &s.admission
	if a.refusal != nil || s.usage.room.Conn == nil {
		return a.refusal
	}
	if s.trace != nil && s.trace.script {
		kind = overload.Script
	}
	switch {
	case s.TryTurn(kind):
	case s.oneShot:
		a.refusal = s.awaitWithinTimeout(kind)
	default:
		a.refusal = s.awaitOutsideTimeout(kind)
	}
	a.begun = true
	return a.refusal
}

// awaitWithinTimeout waits in a session with a Limit, whose client relies on no write starting after the deadline.
// It leaves the call at least a tenth of the timeout.
func (s *Session) awaitWithinTimeout(kind overload.Kind) error {
	from := s.Arrival
	if from.IsZero() {
		from = time.Now()
	}
	req := overload.Request{Kind: kind, Required: s.admission.begun, Deadline: from.Add(s.timeout - s.timeout/10)}
	if _, err := s.AwaitTurn(req); err != nil {
		return overloadError{err}
	}
	return nil
}

// awaitOutsideTimeout waits for as long as it takes. That counts against the call's timeout only if the process was paused.
func (s *Session) awaitOutsideTimeout(kind overload.Kind) error {
	began := time.Now()
	paused, err := s.AwaitTurn(overload.Request{Kind: kind, Required: true})
	switch {
	case err != nil:
		return overloadError{err}
	case paused && s.Arrival.IsZero():
		s.Arrival = began
	case !paused && !s.Arrival.IsZero():
		s.Arrival = s.Arrival.Add(time.Since(began))
	}
	return nil
}

// endCall releases a call's ticket. Long scripts and waits for memory are not measured: package work limits those,
// and lets other requests pass them.
func (s *Session) endCall(succeeded bool) {
	const long = 200 * time.Millisecond
	spent := s.usage.results.Spent()
	s.admission.ticket.Release(succeeded && spent.Running+spent.Memory < long)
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
