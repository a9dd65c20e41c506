package format

import (
	"slices"
	"time"
)

// Frame is what an origin sends to an executor. An origin has one frame in flight.
type Frame struct {
	// Session identifies the origin, and Member is its node.
	Session uint64
	Member  string
	// Token is the executor's name for the session. Together with Number, it makes a delayed frame harmless.
	Token, Number uint64
	// Acks and Cancels are request IDs.
	Acks, Cancels []uint64
	Requests      []Request
	// Capacity is the size of the largest answer that the origin has memory for.
	Capacity int
	Parts    []WantedPart
}

// WantedPart asks for more of a large answer.
type WantedPart struct {
	ID     uint64
	Offset int
}

// Request is a transaction in a frame.
type Request struct {
	// ID is unique within the session.
	ID uint64
	// Ticket is its place among the waiters. It is 0 unless the request has blocked before.
	Ticket uint64
	// Left is the time until its deadline.
	Left    time.Duration
	Program string
	Args    [][]byte
	// Group is 0 for a request that must stay at journal 0.
	Group Group
	// Watched is set if its origin notices when its caller leaves.
	Watched bool
	// Extensible is set if its caller sends it again after a NeedsTimeError.
	Extensible bool
	// Brief and MaxReply are those of its caller's work.Holder.
	Brief    bool
	MaxReply int
	// CopyLimit is zero unless its caller has a cheaper way to use large values.
	CopyLimit CopyLimit
	// LeavesNoClaims asks the executor to store and release the keys that it claims for the request before it replies.
	LeavesNoClaims bool
}

// Timeout returns how long an origin waits for the frame's reply.
func (f *Frame) Timeout() time.Duration {
	timeout := RequestTimeout
	for i := range f.Requests {
		timeout = max(timeout, f.Requests[i].Left)
	}
	return timeout
}

// Encode returns the FrameMessage, behind the prefix of its journal.
func (f *Frame) Encode(prefix []byte) []byte {
	e := make(Encoder, 0, f.encodedBytes())
	e = append(e, prefix...)
	e = append(e, FrameMessage)
	e.Uint(f.Session)
	e.Text(f.Member)
	e.Uint(f.Token)
	e.Uint(f.Number)
	e.ids(f.Acks)
	e.ids(f.Cancels)
	e.Int(len(f.Requests))
	for i := range f.Requests {
		r := &f.Requests[i]
		e.Uint(r.ID)
		e.Uint(r.Ticket)
		e.Int(int(max(0, r.Left.Milliseconds())))
		e.Text(r.Program)
		e.List(r.Args)
	}
	e.Int(f.Capacity)
	for i := range f.Requests {
		r := &f.Requests[i]
		e.Bool(r.Watched)
		e.Bool(r.Brief)
		e.Int(r.MaxReply)
		e.Bool(r.Extensible)
		e.Uint(uint64(r.Group))
	}
	e.Int(len(f.Parts))
	for _, p := range f.Parts {
		e.Uint(p.ID)
		e.Int(p.Offset)
	}
	if slices.ContainsFunc(f.Requests, hasOptions) {
		for i := range f.Requests {
			e.Bool(f.Requests[i].LeavesNoClaims)
			e.copyLimit(&f.Requests[i].CopyLimit)
		}
	}
	return e
}

// hasOptions reports whether a request needs the last section of its frame.
func hasOptions(r Request) bool { return r.LeavesNoClaims || len(r.CopyLimit.Keys) > 0 }

// encodedBytes estimates the size of the message.
func (f *Frame) encodedBytes() int {
	size := 64 + 8*(len(f.Acks)+len(f.Cancels)+2*len(f.Parts))
	for i := range f.Requests {
		size += 64
		for _, arg := range f.Requests[i].Args {
			size += len(arg) + 1 + min(len(arg)>>7, 4)
		}
		for _, k := range f.Requests[i].CopyLimit.Keys {
			size += len(k.Name) + 5
		}
	}
	return size
}

// DecodeFrame decodes what follows the kind of a FrameMessage. The frame refers to body.
func DecodeFrame(body []byte) (*Frame, error) {
	d := Decode(body)
	f := &Frame{Session: d.Uint(), Member: d.Text(), Token: d.Uint(), Number: d.Uint(), Acks: d.ids(), Cancels: d.ids()}
	for n := d.Count(); n > 0 && d.Err() == nil; n-- {
		f.Requests = append(f.Requests, Request{
			ID:      d.Uint(),
			Ticket:  d.Uint(),
			Left:    time.Duration(d.Uint()) * time.Millisecond,
			Program: d.Text(),
			Args:    d.List(),
		})
	}
	f.Capacity = d.Int()
	for i := range f.Requests {
		r := &f.Requests[i]
		r.Watched = d.Bool()
		r.Brief = d.Bool()
		r.MaxReply = d.Int()
		r.Extensible = d.Bool()
		r.Group = Group(d.Uint())
	}
	for range d.Count() {
		f.Parts = append(f.Parts, WantedPart{ID: d.Uint(), Offset: max(0, d.Int())})
	}
	for i := 0; i < len(f.Requests) && d.More(); i++ {
		f.Requests[i].LeavesNoClaims = d.Bool()
		f.Requests[i].CopyLimit = d.copyLimit()
	}
	return f, d.Err()
}

func (e *Encoder) ids(all []uint64) {
	e.Int(len(all))
	for _, id := range all {
		e.Uint(id)
	}
}

func (d *Decoder) ids() []uint64 {
	all := make([]uint64, d.Count())
	for i := range all {
		all[i] = d.Uint()
	}
	return all
}
