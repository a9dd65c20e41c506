// Package attempt finds out whether a write took effect when its coordinator failed, so that the
// client's node can return the result or retry, and the write applies exactly once.
//
//  1. The client's node gives each attempt a [Ticket]: an identifier, and the range of versions
//     that a coordinator may give the write.
//  2. The coordinator sends a trace with each entry: the version that it was computed from, and
//     the identifiers and results of its operations. Replicas keep these in a [Log] for seconds.
//  3. If the outcome is unknown, the client's node has a majority store the key above the
//     ticket's range (kv.Barrier). Whatever the old coordinator still sends is then too old.
//  4. It collects the replicas' logs, and [Evidence.Decide] evaluates them.
//
// Logs are in memory and bounded. If they do not suffice, the outcome is reported as unknown.
// The package does no I/O.
package attempt

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// MaxWindow is the longest time that a ticket gives a coordinator to choose a version.
const MaxWindow = 3 * time.Second

// Errors that a coordinator returns only for operations with a ticket.
var (
	// ErrExpired means that the write's version would be outside the ticket's range. Nothing
	// was applied.
	ErrExpired = errors.New("the write reached its coordinator too late")
	// ErrContended marks an unknown outcome that a concurrent write caused, not a failure.
	ErrContended = errors.New("a concurrent write of the key interfered")
)

// Ticket identifies one attempt at a write. It travels as the operation's Tag.
type Ticket struct {
	ID uint64
	// The write's Version.Time must be at least Floor and below Limit.
	Floor, Limit uint64
}

// TicketSize is the size of an encoded ticket in bytes.
const TicketSize = 24

// Append appends the ticket's encoding to dst.
func (t Ticket) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, t.ID)
	dst = binary.BigEndian.AppendUint64(dst, t.Floor)
	return binary.BigEndian.AppendUint64(dst, t.Limit)
}

// TicketOf returns the ticket of a client's operation, if it has one.
func TicketOf(op *kv.Op) (Ticket, bool) {
	if len(op.Tag) != TicketSize {
		return Ticket{}, false
	}
	be := binary.BigEndian
	return Ticket{ID: be.Uint64(op.Tag), Floor: be.Uint64(op.Tag[8:]), Limit: be.Uint64(op.Tag[16:])}, true
}

// Allows reports whether an operation may be written with a version.
func Allows(op *kv.Op, v kv.Version) bool {
	t, ok := TicketOf(op)
	return !ok || (t.Floor <= v.Time && v.Time < t.Limit)
}
