package redisapi

import (
	"bytes"
	"cmp"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Pub/Sub is cluster-wide. The node that receives a PUBLISH forwards the message to the other nodes, and each
// node's Deliver passes it to the local subscribers.

// Deliver passes a message to this node's subscribers and returns how many received it. It is
// meant for node.Config.Deliver.
func (s *Server) Deliver(message *kv.Op) int {
	k := channels
	if opkind.IsSharded(message) {
		k = shards
	}
	var permitted func(*subscriber) bool
	// Clients may subscribe to notification and invalidation channels without Pub/Sub permission, to receive
	// the node's own events. So the permission is checked here for messages that are published to them.
	if bytes.HasPrefix(message.Key, []byte(notifyPrefix)) || string(message.Key) == invalidationChannel {
		permitted = func(who *subscriber) bool {
			grant := who.grant()
			return grant != nil && grant.CheckSubscribe(message.Key) == nil
		}
	}
	if redirectsClients(k, message.Key) {
		permitted = func(who *subscriber) bool { return !who.c.discovery.followsSwitches.Load() }
	}
	return s.subscribers.deliverIf(permitted, k, message.Key, message.Value)
}

// messageOf returns the message of a PUBLISH or SPUBLISH.
func messageOf(r *row, args [][]byte) kv.Op {
	return opkind.NewPublish(args[1], args[2], r.Name == "spublish")
}

// planPublish adds the message of a PUBLISH or SPUBLISH to the batch.
func (c *conn) planPublish(r *row, args [][]byte) error {
	if err := c.s.loading(); err != nil {
		return err
	}
	if err := c.session.CheckPublish(args[1]); err != nil {
		return err
	}
	c.batch.ops = append(c.batch.ops, messageOf(r, args))
	return nil
}

// publishBatch publishes the batched messages, and replies to each command with its number of receivers.
func (c *conn) publishBatch() {
	var receivers []int
	err := c.session.Guard(func() error {
		receivers = c.session.Publish(c.batch.ops)
		return nil
	})
	for i := range c.batch.calls {
		call := &c.batch.calls[i]
		count := 0
		call.err = cmp.Or(call.err, err)
		if call.err == nil {
			count = receivers[0]
			receivers = receivers[1:]
		}
		c.respond(resp.Int(count), call.err)
	}
}

// subscribe returns the handler for SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE.
func subscribe(k kind) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error { return c.subs.subscribe(k, args[0], args[1:]) }
}

// unsubscribe returns the handler for UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE.
func unsubscribe(k kind) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		c.subs.unsubscribe(k, args[0], args[1:])
		return nil
	}
}

// pubsub runs the subcommands of PUBSUB.
func pubsub(c *conn, args [][]byte) error {
	reply, err := command.PubSub(c.ctx, c.shard.pubsubRoster(), c.grant, args, c.holdForCommand)
	if err == nil {
		c.out.Value(reply)
	}
	return err
}
