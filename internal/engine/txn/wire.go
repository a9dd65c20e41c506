package txn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The messages between layers are part of the peer protocol. Each starts with its kind.
const (
	frameMessage     = 'f' // origin to executor: a frame, answered by a reply
	relayedMessage   = 'F' // the same through another node
	resultsMessage   = 'r' // executor to origin: a session ID and a reply; answered by a presence
	roomMessage      = 's' // executor to members: answered by the free and total bytes of the store
	waitersMessage   = 'w' // a new executor to members: the node that it replaces, if any; answered by the session if it has blocked requests, or 0
	orphansMessage   = 'o' // executor to a replica: trees and their keys; answered by the trees that those do not refer to
	coldnessMessage  = 'c' // executor to a replica: trees and their keys; answered by each one's rank for eviction
	interruptMessage = 'i' // to the executor: answered by whether a program was interrupted
	journalMessage   = 'j' // at feature.Journals: a journal other than 0, and then one of the first three or a waitersMessage
	capacityMessage  = 'm' // to members, at feature.LargeTransactions: answered by the work memory for one request
)

// frame is what an origin sends to the executor. An origin has one frame in flight.
type frame struct {
	session uint64
	member  string
	// token is the executor's name for the session. With number, it makes a delayed frame harmless.
	token, number uint64
	acks, cancels []uint64 // request IDs
	requests      []wireRequest

	// Release 85f0f7e neither sends nor reads the rest, nor a request's fields after args.
	capacity int // the largest answer that the origin has memory for
	parts    []wantedPart
}

// wantedPart asks for more of a large answer.
type wantedPart struct {
	id     uint64
	offset int
}

type wireRequest struct {
	id         uint64
	ticket     uint64        // its place among waiters, if it has blocked before
	left       time.Duration // until its deadline
	program    string
	args       [][]byte
	group      Group // 0 also for one that must stay at journal 0
	watched    bool  // its origin notices if its caller leaves
	extensible bool  // as in Request
	// As in work.Holder:
	brief    bool
	maxReply int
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
	data   []byte      // the answer or the error's text; if blocked, the ticket and the arguments to resend
	tail   [][]byte    // the rest of an answer in parts
	lease  *work.Lease // of data, if that is large; it does not travel
	times  work.Times  // what the executor has spent on it; not stored, and not sent to release 85f0f7e
}

func (r *result) answer() Answer { return Answer{r.data, r.tail} }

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
	statusBusy
	statusPart      // data is the size of the answer, whether it wrote, an offset and the bytes there
	statusNeedsTime // data is a number of keys
	statusTimes     // only on the wire: data is the times of the next result, in microseconds
	statusMoved     // data is a movedError, and for a request that has blocked, as for statusBlocked
)

// transient reports whether a request changed nothing, for a reason that may pass.
func (s status) transient() bool { return s == statusUnavailable || s == statusFull || s == statusBusy }

// failures maps errors to statuses and back. The first match counts.
var failures = [...]struct {
	status status
	err    error
}{
	{statusUnavailable, peer.NotSent(peer.ErrUnavailable)},
	{statusUnblocked, ErrUnblocked},
	{statusTooLarge, ErrTooLarge},
	{statusTooLarge, work.ErrTooLarge},
	{statusBusy, work.ErrBusy},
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
	if keys, ok := errors.AsType[NeedsTimeError](err); ok {
		return statusNeedsTime, binary.AppendUvarint(nil, uint64(keys))
	}
	if moved, ok := errors.AsType[movedError](err); ok {
		data := Encoder{byte(moved.to)}
		data.Bool(moved.spans)
		return statusMoved, data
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
	switch s {
	case statusDone:
		return nil
	case statusNotFound:
		return kv.ErrNotFound
	case statusNeedsTime:
		return NeedsTimeError(Decode(text).Int())
	}
	for _, f := range failures {
		if f.status == s {
			return &classified{string(text), f.err}
		}
	}
	return kv.Refusal(text)
}

// encode returns the message, behind the prefix of its journal.
func (f *frame) encode(prefix []byte) []byte {
	size := 64 + 8*(len(f.acks)+len(f.cancels)+2*len(f.parts))
	for i := range f.requests {
		size += 64
		for _, arg := range f.requests[i].args {
			size += len(arg) + 1 + min(len(arg)>>7, 4)
		}
	}
	e := append(append(make(Encoder, 0, size), prefix...), frameMessage)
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
	e.Int(f.capacity)
	for i := range f.requests {
		e.Bool(f.requests[i].watched)
		e.Bool(f.requests[i].brief)
		e.Int(f.requests[i].maxReply)
		e.Bool(f.requests[i].extensible)
		e.Uint(uint64(f.requests[i].group))
	}
	e.Int(len(f.parts))
	for _, p := range f.parts {
		e.Uint(p.id)
		e.Int(p.offset)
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
	if !d.More() {
		return f, d.Err()
	}
	f.capacity = d.Int()
	for i := range f.requests {
		r := &f.requests[i]
		r.watched, r.brief, r.maxReply, r.extensible, r.group = d.Bool(), d.Bool(), d.Int(), d.Bool(), Group(d.Uint())
	}
	for n := d.Count(); n > 0; n-- {
		f.parts = append(f.parts, wantedPart{d.Uint(), max(0, d.Int())})
	}
	return f, d.Err()
}

// timeout returns how long an origin waits for the frame's reply.
func (f *frame) timeout() time.Duration {
	timeout := requestTimeout
	for i := range f.requests {
		timeout = max(timeout, f.requests[i].left)
	}
	return timeout
}

func (d *Decoder) journal() claim.Journal {
	n := d.Uint()
	if n >= claim.Journals {
		d.fail()
		return 0
	}
	return claim.Journal(n)
}

func (e *Encoder) presence(p presence) {
	e.Bool(p.alive)
	for _, id := range p.stopped {
		e.Uint(id)
	}
}

func (d *Decoder) presence() presence {
	p := presence{alive: d.Bool()}
	for d.More() {
		p.stopped = append(p.stopped, d.Uint())
	}
	return p
}

func (e *Encoder) result(r *result) {
	e.Uint(r.id)
	e.Uint(uint64(r.status))
	size := r.answer().Len()
	e.Int(size)
	*e = r.answer().appendRange(*e, 0, size)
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
		if t := &r.results[i].times; *t != (work.Times{}) {
			data := make(Encoder, 0, 3*binary.MaxVarintLen64)
			for _, d := range [...]time.Duration{t.Memory, t.Running, t.Replicas} {
				data.Uint(uint64(max(0, d.Microseconds())))
			}
			e.result(&result{status: statusTimes, data: data})
		}
		e.result(&r.results[i])
	}
}

func (d *Decoder) reply() (*reply, error) {
	r := &reply{executor: d.Text(), token: d.Uint(), ignored: d.Bool(), more: d.Bool()}
	for d.More() {
		next := d.result()
		if next.status == statusTimes {
			times := Decode(next.data)
			next = d.result()
			for _, t := range [...]*time.Duration{&next.times.Memory, &next.times.Running, &next.times.Replicas} {
				*t = time.Duration(times.Uint()) * time.Microsecond
			}
		}
		r.results = append(r.results, next)
	}
	return r, d.Err()
}
