package format

import (
	"encoding/binary"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// Reply answers a frame, or brings the results of requests that no frame is waiting for.
type Reply struct {
	// Executor is the node that has answered.
	Executor string
	// Token names the session. If it is new to the origin, that must send all its requests again.
	Token uint64
	// Ignored is set if the frame had another token, so that the executor has not looked at it.
	Ignored bool
	// More is set if further results did not fit.
	More    bool
	Results []Result
}

// Result is the outcome of a request.
type Result struct {
	ID     uint64
	Status Status
	// Data is the answer, or what Status describes. Tail is the rest of an answer in parts.
	Data []byte
	Tail [][]byte
	// Lease covers the memory of a large answer. It stays on its node.
	Lease *work.Lease
	// Times is what the executor has spent on the request. It is not stored.
	Times work.Times
}

// Answer returns Data and Tail.
func (r *Result) Answer() Answer { return Answer{Head: r.Data, Tail: r.Tail} }

func (e *Encoder) result(r *Result) {
	e.Uint(r.ID)
	e.Uint(uint64(r.Status))
	size := r.Answer().Len()
	e.Int(size)
	*e = r.Answer().appendRange(*e, 0, size)
}

func (d *Decoder) result() Result {
	return Result{ID: d.Uint(), Status: Status(d.Uint()), Data: d.Bytes()}
}

// Reply appends a reply, which must end the message.
func (e *Encoder) Reply(r *Reply) {
	e.Text(r.Executor)
	e.Uint(r.Token)
	e.Bool(r.Ignored)
	e.Bool(r.More)
	for i := range r.Results {
		result := &r.Results[i]
		if result.Times != (work.Times{}) {
			e.result(&Result{Status: statusTimes, Data: encodeTimes(&result.Times)})
		}
		e.result(result)
	}
}

// Reply reads a reply, which ends the message.
func (d *Decoder) Reply() (*Reply, error) {
	r := &Reply{Executor: d.Text(), Token: d.Uint(), Ignored: d.Bool(), More: d.Bool()}
	for d.More() {
		result := d.result()
		if result.Status == statusTimes {
			times := decodeTimes(result.Data)
			result = d.result()
			result.Times = times
		}
		r.Results = append(r.Results, result)
	}
	return r, d.Err()
}

func encodeTimes(t *work.Times) []byte {
	data := make(Encoder, 0, 3*binary.MaxVarintLen64)
	for _, d := range [...]time.Duration{t.Memory, t.Running, t.Replicas} {
		data.Uint(uint64(max(0, d.Microseconds())))
	}
	return data
}

func decodeTimes(data []byte) work.Times {
	d := Decode(data)
	return work.Times{
		Memory:   time.Duration(d.Uint()) * time.Microsecond,
		Running:  time.Duration(d.Uint()) * time.Microsecond,
		Replicas: time.Duration(d.Uint()) * time.Microsecond,
	}
}

// Notice returns the result of a blocked request. It tells the origin what to send to another executor.
func (r *Request) Notice() Result {
	var data Encoder
	data.Uint(r.Ticket)
	data.List(r.Args)
	return Result{ID: r.ID, Status: StatusBlocked, Data: data}
}

// Notice reads the data of a [Request.Notice] into a request.
func (d *Decoder) Notice(r *Request) {
	r.Ticket = d.Uint()
	r.Args = d.List()
}

// Part is a piece of a large answer. One without data announces the answer.
type Part struct {
	// Size is that of the whole answer.
	Size int
	// Wrote is set if the request has committed a change.
	Wrote  bool
	Offset int
	Data   []byte
}

// Part returns the result that carries up to n bytes of r's answer, from an offset.
func (r *Result) Part(wrote bool, offset, n int) Result {
	size := r.Answer().Len()
	offset = min(offset, size)
	n = min(n, size-offset)
	var data Encoder
	data.Int(size)
	data.Bool(wrote)
	data.Int(offset)
	data.Int(n)
	data = r.Answer().appendRange(data, offset, offset+n)
	return Result{ID: r.ID, Status: StatusPart, Data: data}
}

// DecodePart decodes the data of a result with StatusPart.
func DecodePart(data []byte) (Part, error) {
	d := Decode(data)
	p := Part{Size: d.Int(), Wrote: d.Bool(), Offset: d.Int(), Data: d.Bytes()}
	if p.Size <= 0 {
		return p, ErrMalformed
	}
	return p, d.Err()
}

// Presence is an origin's answer to a ResultsMessage.
type Presence struct {
	// Alive is set if the executor may serve the origin's waiters.
	Alive bool
	// Stopped has the IDs of the requests whose callers have stopped waiting.
	Stopped []uint64
}

// Presence appends a presence, which must end the message.
func (e *Encoder) Presence(p Presence) {
	e.Bool(p.Alive)
	for _, id := range p.Stopped {
		e.Uint(id)
	}
}

// Presence reads a presence, which ends the message.
func (d *Decoder) Presence() Presence {
	p := Presence{Alive: d.Bool()}
	for d.More() {
		p.Stopped = append(p.Stopped, d.Uint())
	}
	return p
}
