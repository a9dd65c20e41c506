package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file asks for more time for forwarded writes; see package attempt. node/ticket.go grants it.

// ExtendQuestion asks the node of a client to extend the tickets of its writes.
const ExtendQuestion peer.Question[attempt.ExtensionRequest, attempt.Extension] = "extend-tickets"

const (
	// extendMargin is how much of its window a write needs to get its version, which may take a quorum read.
	extendMargin = 150 * time.Millisecond
	// extendBytes is the size from which asking for an extension costs less than receiving the writes again.
	extendBytes = 4 << 10
	// maxExtensions allows for extensions that expire on their way.
	maxExtensions = 3
)

// forwardedOps is operations that one node has forwarded.
type forwardedOps struct {
	from string
	ops  []kv.Op
}

// extendTickets asks the nodes that have forwarded writes to extend the tickets that are about to expire.
func (c *Coordinator) extendTickets(ctx context.Context, forwarded []forwardedOps) {
	for _, part := range forwarded {
		c.extendTicketsOf(ctx, part.from, part.ops)
	}
}

// extendTicketsOf asks one node. If it refuses, its writes fail with attempt.ErrExpired
// and it sends them again.
func (c *Coordinator) extendTicketsOf(ctx context.Context, from string, ops []kv.Op) {
	if BytesOf(ops) < extendBytes {
		return
	}
	for range maxExtensions {
		request := c.expiringTickets(ops)
		if len(request.IDs) == 0 {
			return
		}
		client, err := c.Self.Peers.Client(from)
		if err != nil {
			return
		}
		granted, err := ExtendQuestion.AskWhileResponsive(ctx, client, request)
		if err != nil || len(granted.IDs) == 0 {
			return
		}
		granted.Apply(ops)
	}
}

// expiringTickets returns the request for the tickets that leave too little time to choose a version.
func (c *Coordinator) expiringTickets(ops []kv.Op) attempt.ExtensionRequest {
	request := attempt.ExtensionRequest{Now: c.Clock.Now()}
	needed := max(kv.Reading(request.Now+extendMargin.Milliseconds()), c.HLC.Last()+uint64(len(ops)))
	for i := range ops {
		if ticket, ok := attempt.TicketOf(&ops[i]); ok && ticket.Limit <= needed {
			request.IDs = append(request.IDs, ticket.ID)
		}
	}
	return request
}
