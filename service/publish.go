package service

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

const (
	// maxMessages is how many messages are published together.
	maxMessages = 256
	// maxAttachedBytes limits the messages that travel with a request to be queued. Larger ones are published without order.
	maxAttachedBytes = 4 << 20
	// publishTimeout is how long a silent node delays a reply. The wait for a queue counts toward it, but leaves
	// at least minPublishTimeout.
	publishTimeout    = 2 * time.Second
	minPublishTimeout = 500 * time.Millisecond
)

// CheckPublish returns an error reply unless the client may publish to a channel.
func (s *Session) CheckPublish(channel []byte) error {
	return command.CheckPublish(s.Grant, channel)
}

// Publish sends messages that CheckPublish has accepted, even if the client has left. It returns the
// number of receivers of each, unless all are keyspace events.
func (s *Session) Publish(messages []kv.Op) (receivers []int) {
	if pubqueue.OnlyEvents(messages) {
		s.Notifications.Send(messages)
		return nil
	}
	receivers = make([]int, len(messages))
	s.broadcast(s.beginPublishing(), messages, receivers, 0)
	return receivers
}

// mayAttach reports whether messages can travel with a request, so that the node that commits it queues them.
func (s *Session) mayAttach(messages []kv.Op) bool {
	return s.Publications != nil && !pubqueue.OnlyEvents(messages) && pubqueue.Size(messages) <= maxAttachedBytes
}

// publishCommitted is Publish for the transactions of one request. Either all of them have IDs, or none.
func (s *Session) publishCommitted(publications ...pubqueue.Publication) (receivers []int) {
	var messages []kv.Op
	for _, p := range publications {
		messages = append(messages, p.Messages...)
	}
	if pubqueue.OnlyEvents(messages) || !publications[0].HasID() {
		return s.Publish(messages)
	}
	ctx := s.beginPublishing()
	began := time.Now()
	receivers, complete := s.Publications.Await(ctx, publications)
	if !complete {
		s.broadcast(ctx, pubqueue.Numbered(publications...), receivers, time.Since(began))
	}
	return receivers
}

// beginPublishing records that the request cannot be repeated, and returns the context for its messages.
func (s *Session) beginPublishing() context.Context {
	s.Unrepeatable = true
	if s.trace == nil {
		return s.ctx
	}
	s.trace.wrote = true
	return context.WithoutCancel(s.ctx) // It may end with the client.
}

// broadcast sends messages to all nodes, and adds to their numbers of receivers.
func (s *Session) broadcast(ctx context.Context, messages []kv.Op, receivers []int, waited time.Duration) {
	for part := range slices.Chunk(messages, maxMessages) {
		for i, count := range s.broadcastPart(ctx, part, waited) {
			receivers[i] += count
		}
		receivers = receivers[len(part):]
		waited = 0
	}
}

func (s *Session) broadcastPart(ctx context.Context, messages []kv.Op, waited time.Duration) (receivers []int) {
	if waited > 0 {
		left := max(timelimit.Of(publishTimeout)-waited, timelimit.Of(minPublishTimeout))
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left+timelimit.ForTransfer(pubqueue.Size(messages)))
		defer cancel()
	}
	return s.node.Publish(ctx, messages)
}
