package peer

import (
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
)

// A connection carries one frame at a time, so a large one delays all calls behind it. Each lane therefore
// has a second, bulk connection, which opens on first use:
//
//  1. A large call takes the bulk connection. Transactions do not, because their channels keep an order.
//  2. The size of a read is unknown until it is served. On the other connection, the peer withholds large
//     values, and the client repeats the whole call on the bulk connection.

// headerWithhold, in the handshake of a stream, asks the peer to withhold large values.
const headerWithhold = "Thunderdb-Withhold"

// onlyReads reports whether the lane carries only reads, which are safe to repeat.
func (l Lane) onlyReads() bool { return l == Reads || l == ReplicaReads }

// isBulk reports whether a call of the given size takes the bulk connection.
func isBulk(call *Call, size int) bool {
	return call.Bulk || (size >= timelimit.LargeTransfer && call.Lane != Transactions)
}

// withhold replaces a result that has a large value with a marker, which tells the client to retry on the bulk
// connection. The marker is ErrLater with Existed set, a combination that no other result has.
func withhold(r *kv.Result) {
	if len(r.Entry.Value) >= timelimit.VeryLargeTransfer {
		*r = kv.Result{Err: ErrLater, Existed: true}
	}
}

// repetition returns a copy of a completed call for the bulk connection if the peer withheld any value. Otherwise
// it returns nil.
func repetition(call *Call) *Call {
	isWithheld := func(r kv.Result) bool { return r.Existed && errors.Is(r.Err, ErrLater) }
	if call.Bulk || !call.Lane.onlyReads() || !slices.ContainsFunc(call.Results, isWithheld) {
		return nil
	}
	again := *call
	again.Bulk = true
	return &again
}

// timeout returns how long a call may take if its context has no deadline. A call to an unresponsive peer fails
// much sooner, after ClientConfig.Stall.
func (c *Client) timeout(call *Call) time.Duration {
	size := callSize(call)
	if call.Bulk && call.Lane.onlyReads() {
		size += c.cfg.MaxFrame
	}
	return c.cfg.Timeout + timelimit.ForTransfer(size)
}

// callSize returns an upper bound on the encoded size of a call's operations.
func callSize(call *Call) (size int) {
	for i := range call.Ops {
		size += opSize(&call.Ops[i])
	}
	return size
}
