package node

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// NotificationLayer sends keyspace notifications. Package server provides it; other programs do not implement it.
type NotificationLayer interface {
	replica.Notifier
	// Prepare is called before each batch of a bulk load, and may modify its operations. Report is called
	// afterward.
	Prepare(ops []kv.Op)
	Report(ops []kv.Op, result func(i int) *kv.Result)
	// Reports returns whether to send a notification for a key that expires at the given time, in Unix
	// milliseconds.
	Reports(expires int64) bool
	// Receive handles an internal Pub/Sub message, which unlike a client's message has a content type. It must
	// not block.
	Receive(message *kv.Op)
	// Dropped reports a key that the executor has deleted to free memory.
	Dropped(key []byte)
}

// NotificationSubstrate exposes the node operations that a [NotificationLayer] needs.
type NotificationSubstrate struct{ WatchSubstrate }

// AttachNotifications adds the notification layer. It must be called before Run and before any operation.
func (n *Node) AttachNotifications(layer NotificationLayer) NotificationSubstrate {
	n.notifier = layer
	n.replica.Notifier = layer
	n.coordinator.AnnounceExpiries(layer)
	return NotificationSubstrate{WatchSubstrate{n}}
}

// PublishTo delivers Pub/Sub messages to a single member, which may be this node.
func (s NotificationSubstrate) PublishTo(ctx context.Context, member string, messages []kv.Op) error {
	return queueNode{s.Node}.Call(ctx, member, messages, make([]kv.Result, len(messages)))
}

// Passed returns a time, in Unix milliseconds, that a majority of the members' clocks have reached, or all
// reachable clocks if those are fewer. It advances about once a second.
func (s NotificationSubstrate) Passed() int64 { return s.clock.Passed() }

// Partitions returns the number of partitions.
func (s NotificationSubstrate) Partitions() int { return s.cfg.Ring.Partitions }

// Coordinates reports whether this node is the first choice for coordinating a key's writes.
func (s NotificationSubstrate) Coordinates(key []byte) bool {
	replicas := Substrate{s.Node}.Replicas(key)
	return len(replicas) > 0 && replicas[0] == s.cfg.Name
}

// Peek returns a key's entry in the local store. It does not count as an access for eviction.
func (s NotificationSubstrate) Peek(ctx context.Context, key []byte) (kv.Entry, error) {
	return Substrate{s.Node}.Peek(ctx, key)
}

// ScanStore calls visit for each entry of a partition in the local store. It does nothing unless the store is a
// [kv.Scanner].
func (s NotificationSubstrate) ScanStore(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	if scanner, ok := s.store.(kv.Scanner); ok {
		return scanner.Scan(ctx, partition, nil, visit)
	}
	return nil
}

// Evicted counts and reports a key that the executor has deleted to free memory.
func (s Substrate) Evicted(key []byte) {
	if cache := s.Cache(); cache != nil {
		cache.CountEviction()
	}
	if s.n.notifier != nil {
		s.n.notifier.Dropped(key)
	}
}
