package node

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// How long a coordinator has to give a write its version. A barrier may move the hybrid clocks that
// far ahead. A write that is late and gets no extension is sent again with a longer window, and finally
// without a ticket, so that overload or a wrong clock cannot block it.
const (
	ticketWindow      = 400 * time.Millisecond
	ticketWindowPerOp = 200 * time.Microsecond
	maxTicketWindow   = 3 * time.Second
	maxTickets        = 4
	// ticketReadings is the window while the hybrid clock is ahead of the wall clock, as after a
	// restart. Then it advances only by one for each write.
	ticketReadings = 1 << 20
)

// tickets issues the tickets of one dispatch; see package attempt.
type tickets struct {
	off      bool
	expiries int
	issued   time.Time // the last ones
}

// issue replaces the tickets of the operations at the given indexes. Only writes at the default
// consistency to several replicas get one.
func (t *tickets) issue(n *Node, s *topology.State, ops []kv.Op, which []int) {
	var ticket attempt.Ticket
	var tags []byte
	on := !t.off && t.expiries < maxTickets && s.Read.Copies() > 1 && n.exactlyOnce()
	for _, i := range which {
		op := &ops[i]
		if !op.Verb.IsWrite() {
			continue
		}
		if op.Tag = nil; !on || op.Need != 0 || opkind.Of(op) == opkind.Create {
			continue
		}
		if tags == nil {
			t.issued = time.Now()
			now := n.clock.Now()
			ticket.Floor = kv.Reading(now - skew.WriteLag.Milliseconds())
			ticket.Limit = n.ticketLimit(now, len(which), t.expiries)
			tags = make([]byte, 0, len(which)*attempt.TicketSize)
		}
		ticket.ID = rand.Uint64()
		tags = ticket.Append(tags)
		op.Tag = tags[len(tags)-attempt.TicketSize:]
	}
}

// ticketLimit returns the limit for a number of tickets whose window starts at a Unix millisecond.
func (n *Node) ticketLimit(start int64, count, expiries int) uint64 {
	window := min((ticketWindow+time.Duration(count)*ticketWindowPerOp)<<expiries, maxTicketWindow)
	return max(kv.Reading(start+window.Milliseconds()), n.hlc.Last()+ticketReadings<<expiries)
}

// unknownOutcome reports whether a write that failed with err may still take effect.
func unknownOutcome(err error) bool {
	return (errors.Is(err, peer.ErrUnavailable) || errors.Is(err, attempt.ErrContended)) && !errors.Is(err, peer.ErrNotSent)
}

// contended marks an unknown outcome as caused by a concurrent write.
func contended(err error) error { return fmt.Errorf("%w: %w", attempt.ErrContended, err) }

// redactFailure removes from a coordinator's result what only the holder of a ticket understands:
// the version that a failed write was sent with, and attempt.ErrContended.
func redactFailure(op *kv.Op, r *kv.Result) {
	if final(r.Err) || op.Tag != nil && unknownOutcome(r.Err) {
		return
	}
	if r.Entry = (kv.Entry{}); errors.Is(r.Err, attempt.ErrContended) {
		r.Err = member.Unclear(r.Err)
	}
}

// traceOf returns the trace for a read repair of a new entry that only one other replica is known to
// hold. That may be its coordinator, and if it dies, the repaired copy is all the evidence left.
func (a acceptors) traceOf(ctx context.Context, to *topology.ReplicaPlan, e *kv.Entry, holders quorum.Mask) ([]byte, error) {
	at := bits.TrailingZeros64(uint64(holders))
	if holders.Count() > 1 || at == to.Self || time.UnixMilli(a.n.clock.Now()).Sub(e.Version.Wall()) > maxTicketWindow || !a.n.exactlyOnce() {
		return nil, nil
	}
	r := a.n.transport.ask(ctx, a.s, to.Members[at], kv.Op{Verb: kv.Trace, Entry: kv.Entry{Key: e.Key, Version: e.Version}})
	if errors.Is(r.Err, peer.ErrUnavailable) {
		return nil, overtaken(r.Err) // another majority may do without that replica
	}
	return r.Entry.Value, r.Err
}
