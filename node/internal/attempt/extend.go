package attempt

import (
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// A ticket can expire while its write crosses a slow link, or waits behind one that does. The coordinator
// then asks the client's node to raise the limit, which costs less than sending the write again. That node
// agrees only while it waits for the coordinator, so its barrier is above every limit that it has granted.

// ExtensionRequest names tickets that are about to expire.
type ExtensionRequest struct {
	IDs []uint64 `json:"ids"`
	// Now is the coordinator's time in Unix milliseconds.
	Now int64 `json:"now"`
}

// Extension is a new limit for some tickets.
type Extension struct {
	IDs   []uint64 `json:"ids"`
	Limit uint64   `json:"limit"`
}

// Apply raises the limits of the operations that have one of the tickets.
func (x *Extension) Apply(ops []kv.Op) {
	extended := setOf(x.IDs)
	for i := range ops {
		if ticket, ok := TicketOf(&ops[i]); ok && extended[ticket.ID] {
			raiseLimit(&ops[i], x.Limit)
		}
	}
}

// raiseLimit changes an operation's ticket in place, so that copies of the operation see it.
func raiseLimit(op *kv.Op, limit uint64) {
	if ticket, ok := TicketOf(op); ok && ticket.Limit < limit {
		ticket.Limit = limit
		ticket.Append(op.Tag[:0])
	}
}

// Outstanding holds the calls that a node has forwarded and still waits for. The zero value is ready to
// use. It is safe for concurrent use.
type Outstanding struct {
	mu    sync.Mutex                 // guards calls
	calls map[*kv.Op]outstandingCall // by their first operation
}

type outstandingCall struct {
	ops   []kv.Op
	limit uint64 // the highest that was granted, or 0
}

// Add makes the tickets of a call extensible. ops must not be empty, and must not change until Remove.
func (o *Outstanding) Add(ops []kv.Op) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.calls == nil {
		o.calls = map[*kv.Op]outstandingCall{}
	}
	o.calls[&ops[0]] = outstandingCall{ops: ops}
}

// Remove ends the extensions of a call, and writes the highest granted limit into its tickets.
func (o *Outstanding) Remove(ops []kv.Op) {
	o.mu.Lock()
	limit := o.calls[&ops[0]].limit
	delete(o.calls, &ops[0])
	o.mu.Unlock()
	if limit == 0 {
		return
	}
	for i := range ops {
		raiseLimit(&ops[i], limit)
	}
}

// Extend grants a limit to those of some tickets that are outstanding.
func (o *Outstanding) Extend(ids []uint64, limit uint64) Extension {
	wanted := setOf(ids)
	granted := Extension{Limit: limit}
	o.mu.Lock()
	defer o.mu.Unlock()
	for first, call := range o.calls {
		for i := range call.ops {
			if ticket, ok := TicketOf(&call.ops[i]); ok && wanted[ticket.ID] {
				granted.IDs = append(granted.IDs, ticket.ID)
				call.limit = max(call.limit, limit)
			}
		}
		o.calls[first] = call
	}
	return granted
}
