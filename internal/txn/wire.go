package txn

import (
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The messages between layers are part of the peer protocol. Each starts with its kind.
const (
	frameMessage     = 'f' // origin to executor: a frame, answered by a reply
	relayedMessage   = 'F' // the same through another node
	resultsMessage   = 'r' // executor to origin: a session ID and a reply; answered by whether the session lives
	roomMessage      = 's' // executor to members: answered by the free and total bytes of the store
	waitersMessage   = 'w' // a new executor to members: answered by the session if it has blocked requests, or 0
	orphansMessage   = 'o' // executor to a replica: trees and their keys; answered by the trees that those do not refer to
	interruptMessage = 'i' // to the executor: answered by whether a program was interrupted
)

// frame is what an origin sends to the executor. An origin has one frame in flight.
type frame struct {
	session uint64
	member  string
	// token is the executor's name for the session. With number, it makes a delayed frame harmless.
	token, number uint64
	acks, cancels []uint64 // request IDs
	requests      []wireRequest
}

type wireRequest struct {
	id      uint64
	ticket  uint64        // its place among waiters, if it has blocked before
	left    time.Duration // until its deadline
	program string
	args    [][]byte
}

// reply answers a frame, or brings the results of requests that were blocked.
type reply struct {
	executor string
	// If token is new to the origin, it must send all its requests again.
	token   uint64
	ignored bool // the frame had another token
	more    bool // further results did not fit
	results []result
}

// result is the outcome of a request.
type result struct {
	id     uint64
	status status
	data   []byte // the answer or the error's text; if blocked, the ticket and the arguments to resend
}

// status is also stored in the journal.
type status byte

const (
	statusDone status = iota
	statusBlocked
	statusRefused
	statusUnblocked
	statusTooLarge
	statusValueTooLarge
	statusFull
	statusPrecondition
	statusConflict
	statusNotFound
	statusUnavailable
)

// failures maps errors to statuses and back. The first match counts.
var failures = [...]struct {
	status status
	err    error
}{
	{statusUnavailable, peer.NotSent(peer.ErrUnavailable)},
	{statusUnblocked, ErrUnblocked},
	{statusTooLarge, ErrTooLarge},
	{statusValueTooLarge, kv.ErrTooLarge},
	{statusFull, kv.ErrFull},
	{statusPrecondition, kv.ErrPrecondition},
	{statusConflict, kv.ErrConflict},
	{statusNotFound, kv.ErrNotFound},
}

var errNoLayer = fmt.Errorf("%w: this node was assembled without transactions", feature.ErrDisabled)

// notApplied returns the error for a request that could not run.
func notApplied(cause error) error {
	if errors.Is(cause, kv.ErrFull) {
		return kv.ErrFull
	}
	return &classified{cause.Error(), failures[0].err}
}

// uncertain returns the error for a request that may have been committed.
func uncertain(cause error) error { return &classified{cause.Error(), peer.ErrUnavailable} }

func failure(err error) (status, []byte) {
	if err == nil {
		return statusDone, nil
	}
	for _, f := range failures {
		if errors.Is(err, f.err) {
			return f.status, []byte(err.Error())
		}
	}
	return statusRefused, []byte(err.Error())
}

// errorOf is the inverse of failure.
func errorOf(s status, text []byte) error {
	if s == statusDone {
		return nil
	}
	if s == statusNotFound {
		return kv.ErrNotFound
	}
	for _, f := range failures {
		if f.status == s {
			return &classified{string(text), f.err}
		}
	}
	return kv.Refusal(text)
}

func (f *frame) encode() []byte {
	e := append(make(Encoder, 0, 64+64*len(f.requests)), frameMessage)
	e.Uint(f.session)
	e.Text(f.member)
	e.Uint(f.token)
	e.Uint(f.number)
	for _, ids := range [...][]uint64{f.acks, f.cancels} {
		e.Int(len(ids))
		for _, id := range ids {
			e.Uint(id)
		}
	}
	e.Int(len(f.requests))
	for i := range f.requests {
		r := &f.requests[i]
		e.Uint(r.id)
		e.Uint(r.ticket)
		e.Int(int(max(0, r.left.Milliseconds())))
		e.Text(r.program)
		e.List(r.args)
	}
	return e
}

func decodeFrame(body []byte) (*frame, error) {
	d := Decode(body)
	f := &frame{session: d.Uint(), member: d.Text(), token: d.Uint(), number: d.Uint()}
	for _, ids := range [...]*[]uint64{&f.acks, &f.cancels} {
		*ids = make([]uint64, d.Count())
		for i := range *ids {
			(*ids)[i] = d.Uint()
		}
	}
	for n := d.Count(); n > 0 && d.Err() == nil; n-- {
		f.requests = append(f.requests, wireRequest{
			id: d.Uint(), ticket: d.Uint(), left: time.Duration(d.Uint()) * time.Millisecond, program: d.Text(), args: d.List(),
		})
	}
	return f, d.Err()
}

func (e *Encoder) result(r *result) {
	e.Uint(r.id)
	e.Uint(uint64(r.status))
	e.Bytes(r.data)
}

func (d *Decoder) result() result {
	return result{id: d.Uint(), status: status(d.Uint()), data: d.Bytes()}
}

func (e *Encoder) reply(r *reply) {
	e.Text(r.executor)
	e.Uint(r.token)
	e.Bool(r.ignored)
	e.Bool(r.more)
	for i := range r.results {
		e.result(&r.results[i])
	}
}

func (d *Decoder) reply() (*reply, error) {
	r := &reply{executor: d.Text(), token: d.Uint(), ignored: d.Bool(), more: d.Bool()}
	for d.More() {
		r.results = append(r.results, d.result())
	}
	return r, d.Err()
}
