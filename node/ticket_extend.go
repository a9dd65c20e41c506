package node

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
)

// This file is both ends of the extension of tickets; see package attempt.

const (
	// extendMargin is how much of its window a write needs to get its version, which may take a quorum read.
	extendMargin = 150 * time.Millisecond
	// extendBytes is the size from which asking for an extension costs less than receiving the writes again.
	extendBytes = 4 << 10
	// maxExtensions allows for extensions that expire on their way.
	maxExtensions = 3
)

// extendTickets asks the node that has forwarded some writes to extend the tickets that are about to expire.
// If it refuses, as older releases do, the writes fail with attempt.ErrExpired and it sends them again.
func (n *Node) extendTickets(ctx context.Context, from string, ops []kv.Op) {
	if from == "" || bytesOf(ops) < extendBytes {
		return
	}
	for range maxExtensions {
		request := n.expiringTickets(ops)
		if len(request.IDs) == 0 {
			return
		}
		var granted attempt.Extension
		client, err := n.peers.Client(from)
		if err == nil {
			err = client.AskWhileResponsive(ctx, attempt.ExtendQuestion, request, &granted)
		}
		if err != nil || len(granted.IDs) == 0 {
			return
		}
		granted.Apply(ops)
	}
}

func (n *Node) expiringTickets(ops []kv.Op) attempt.ExtensionRequest {
	request := attempt.ExtensionRequest{Now: n.clock.Now()}
	needed := max(kv.Reading(request.Now+extendMargin.Milliseconds()), n.hlc.Last()+uint64(len(ops)))
	for i := range ops {
		if ticket, ok := attempt.TicketOf(&ops[i]); ok && ticket.Limit <= needed {
			request.IDs = append(request.IDs, ticket.ID)
		}
	}
	return request
}

// ticketExtensions returns the control call that grants a new window. That starts by the coordinator's
// clock if it is ahead.
func (n *Node) ticketExtensions() member.Call[attempt.ExtensionRequest, attempt.Extension] {
	return member.Call[attempt.ExtensionRequest, attempt.Extension]{
		Question: attempt.ExtendQuestion,
		Serve: func(_ context.Context, request attempt.ExtensionRequest) (attempt.Extension, error) {
			now := n.clock.Now()
			ahead := min(max(0, request.Now-now), kv.MaxAhead.Milliseconds())
			return n.transport.outstanding.Extend(request.IDs, n.ticketLimit(now+ahead, len(request.IDs), 0)), nil
		},
	}
}
