package redisapi

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/glob"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// Who subscribes at any node gets what is published at any other: the node carries messages to all
// others, and Deliver gives them to the subscribers here.

const errChannelLength = resp.Error("ERR the channel is longer than 1024 bytes")

// Deliver passes a message to this node's subscribers and returns how many received it. It is
// meant for node.Config.Deliver.
func (s *Server) Deliver(message *kv.Op) int {
	k := channels
	if message.Blind {
		k = shards
	}
	return s.subscribers.deliver(k, message.Key, message.Value)
}

// planPublish adds the message of a PUBLISH or SPUBLISH to the batch.
func (c *conn) planPublish(r *row, args [][]byte) error {
	if err := c.s.loading(); err != nil {
		return err
	}
	if len(args[1]) > command.MaxKey {
		return errChannelLength
	}
	if err := c.grant.CheckPublish(args[1]); err != nil {
		return command.Rejection(err)
	}
	c.batch.ops = append(c.batch.ops, kv.Op{Verb: kv.Publish, Entry: kv.Entry{Key: args[1], Value: args[2]}, Blind: r.Name == "spublish"})
	return nil
}

// publishBatch runs and answers a batch of messages.
func (c *conn) publishBatch() {
	c.exchange.unrepeatable = true
	var receivers []int
	err := c.guard(func() error {
		receivers = c.s.node.Publish(c.ctx, c.batch.ops)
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
				return errChannelLength
			}
			if err := c.permitSubscribe(k, name); err != nil {
				return err
			}
		}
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

// pubsubChannels is PUBSUB CHANNELS and SHARDCHANNELS, of this node.
func pubsubChannels(k kind) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		pattern := []byte("*")
		if len(args) == 3 {
			pattern = args[2]
		} else if len(args) > 3 {
			return resp.Error("ERR unknown subcommand or wrong number of arguments for '" + string(args[1]) + "'. Try PUBSUB HELP.")
		}
		if err := c.permitSubscribe(patterns, pattern); err != nil {
			return err
		}
		found := c.s.subscribers.names(k, pattern)
		c.out.Array(len(found))
		for _, name := range found {
			c.out.String(name)
		}
		return nil
	}
}

// pubsubNumSub is PUBSUB NUMSUB and SHARDNUMSUB, of this node.
func pubsubNumSub(k kind) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		for _, name := range args[2:] {
			if err := c.permitSubscribe(k, name); err != nil {
				return err
			}
		}
		c.out.Array(2 * len(args[2:]))
		for _, name := range args[2:] {
			c.out.Bulk(name)
			c.out.Int(int64(c.s.subscribers.count(k, name)))
		}
		return nil
	}
}

func pubsubNumPat(c *conn, _ [][]byte) error {
	c.out.Int(int64(c.s.subscribers.sizes()[patterns]))
	return nil
}
