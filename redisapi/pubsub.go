package redisapi

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// Who subscribes at any node gets what is published at any other: the node carries messages to all
// others, and Deliver gives them to the subscribers here.

// Deliver passes a message to this node's subscribers and returns how many received it. It is
// meant for node.Config.Deliver.
func (s *Server) Deliver(message *kv.Op) int {
	k := channels
	if opkind.IsSharded(message) {
		k = shards
	}
	var permitted func(*subscriber) bool
	// Clients can subscribe to these without the permission, for the node's own events.
	if bytes.HasPrefix(message.Key, []byte(notifyPrefix)) || isSentinelChannel(k, message.Key) || string(message.Key) == invalidationChannel {
		permitted = func(who *subscriber) bool {
			grant := who.grant()
			return grant != nil && grant.CheckSubscribe(message.Key) == nil
		}
	}
	return s.subscribers.deliverIf(permitted, k, message.Key, message.Value)
}

// planPublish adds the message of a PUBLISH or SPUBLISH to the batch.
func (c *conn) planPublish(r *row, args [][]byte) error {
	if err := c.s.loading(); err != nil {
		return err
	}
	if err := c.session.CheckPublish(args[1]); err != nil {
		return err
	}
	c.batch.ops = append(c.batch.ops, opkind.NewPublish(args[1], args[2], r.Name == "spublish"))
	return nil
}

// publishBatch runs and answers a batch of messages.
func (c *conn) publishBatch() {
	var receivers []int
	err := c.session.Guard(func() error {
		receivers = c.session.Publish(c.batch.ops)
		return nil
	})
	for i := range c.batch.calls {
		call, count := &c.batch.calls[i], 0
		if call.err = cmp.Or(call.err, err); call.err == nil {
			count, receivers = receivers[0], receivers[1:]
		}
		c.respond(resp.Int(count), call.err)
	}
}

// subscribe is SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE.
func subscribe(k kind) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		if err := c.s.loading(); err != nil {
			return err
		}
		for _, name := range args[1:] {
			if len(name) > command.MaxKey {
				return command.ErrChannelLength
			}
			switch {
			case isSentinelChannel(k, name):
				c.lookUp() // starts the heartbeats
			case c.in.Unauthenticated:
				return errNoAuth
			case k == channels && string(name) == invalidationChannel:
			default:
				if err := c.permitSubscribe(k, name); err != nil && !mayBeNotified(c.grant, k, name) {
					return err
				}
			}
		}
		defer c.s.service.Roster.Announce(c.ctx, k, args[1:])
		var watched uint
		for _, name := range args[1:] {
			if err := c.subscriber().add(k, string(name)); err != nil {
				return err
			}
			if databases := notifiedDatabases(k, name); databases&^watched != 0 {
				watched |= databases
				c.s.notifier.sync(c.ctx)
			}
			c.confirm(args[0], name, k)
		}
		return nil
	}
}

// permitSubscribe returns an error unless the client may hear of a channel, or of all that fit a
// pattern.
func (c *conn) permitSubscribe(k kind, name []byte) error {
	if k == patterns {
		name = glob.Prefix(name)
	}
	if err := c.grant.CheckSubscribe(name); err != nil {
		return command.Rejection(err)
	}
	return nil
}

// unsubscribe is UNSUBSCRIBE, PUNSUBSCRIBE and SUNSUBSCRIBE.
func unsubscribe(k kind) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		names := args[1:]
		if len(names) == 0 && c.sub != nil {
			for _, name := range slices.Sorted(maps.Keys(c.sub.names[k])) {
				names = append(names, []byte(name))
			}
		}
		for _, name := range names {
			if c.sub != nil {
				c.sub.remove(k, string(name))
				c.sub.catchUp() // nothing comes by it once the client is told
			}
			c.confirm(args[0], name, k)
		}
		if len(names) == 0 {
			c.confirm(args[0], nil, k)
		} else if c.sub != nil {
			c.s.service.Roster.Announce(c.ctx, k, names)
		}
		return nil
	}
}

// confirm tells the client that a command was done with one name, and how many subscriptions it
// has. Those of SSUBSCRIBE are counted apart. CLIENT REPLY silences replies, and not this.
func (c *conn) confirm(command, name []byte, k kind) {
	muted := c.out.Mute
	c.out.Mute = false
	defer func() { c.out.Mute = muted }()
	c.out.Push(3)
	c.out.String(string(bytes.ToLower(command)))
	if name == nil {
		c.out.Null()
	} else {
		c.out.Bulk(name)
	}
	has := c.subscriptions()
	if k == shards {
		c.out.Int(int64(has[shards]))
	} else {
		c.out.Int(int64(has[channels] + has[patterns]))
	}
	c.mu.Lock()
	c.about.subscriptions = has
	c.mu.Unlock()
}

// subscriptions returns how many the connection has.
func (c *conn) subscriptions() (count [kinds]int) {
	if c.sub != nil {
		for k := range count {
			count[k] = len(c.sub.names[k])
		}
	}
	return count
}

// listens reports whether the client can send few commands: whoever subscribes by RESP2 cannot
// tell messages from replies.
func (c *conn) listens() bool {
	return c.sub != nil && !c.out.RESP3 && c.subscriptions() != [kinds]int{}
}

func errListens(command string) error {
	return resp.Error("ERR Can't execute '" + command + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
}

// pubsub runs the subcommands of PUBSUB.
func pubsub(c *conn, args [][]byte) error {
	reply, err := command.PubSub(c.ctx, c.s.service.Roster, c.grant, args, c.holdForCommand)
	if err == nil {
		c.out.Value(reply)
	}
	return err
}
