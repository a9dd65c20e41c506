package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	maxCommandKeys  = 10_000 // as over HTTP
	maxCommandReply = 512 << 20
)

// Command runs a Redis data command and returns its reply as JSON. See [client.Client.Command].
func (c *Client) Command(ctx context.Context, db int, args []string, opts ...client.Option) (json.RawMessage, error) {
	if db < 0 || db >= namespace.Databases {
		return nil, fmt.Errorf("run command: %w: database %d, want 0 to %d", client.ErrBadRequest, db, namespace.Databases-1)
	}
	raw := make([][]byte, len(args))
	for i, arg := range args {
		raw[i] = []byte(arg)
	}
	var reply []byte
	var wrote bool
	err := c.with(ctx, func(ctx context.Context, n *node.Node) error {
		caller, err := c.caller(ctx, n, new(settings(opts)))
		if err == nil {
			caller.DB = namespace.ID(db)
			reply, wrote, err = caller.Call(raw)
		}
		return err
	})
	if err == nil {
		reply, err = jsonvalue.AppendReply(nil, reply)
	}
	if err != nil {
		return nil, fmt.Errorf("run command: %w", told(ctx, err, wrote, wrote))
	}
	return reply, nil
}

func (c *Client) caller(ctx context.Context, n *node.Node, s *client.Settings) (*command.Caller, error) {
	if s.TTL != nil || s.IfMatch != nil || s.IfNoneMatch != nil {
		return nil, fmt.Errorf("%w: TTL, IfMatch and IfNoneMatch do not apply to commands", client.ErrBadRequest)
	}
	read, readErr := need(kv.Get, s)
	write, writeErr := need(kv.Put, s)
	return &command.Caller{
		Node: served{n, c.scripts, c.transactions, c.watches}, Grant: auth.Cluster, MaxArgBytes: c.maxValue, MaxKeys: maxCommandKeys, MaxReplyBytes: maxCommandReply, Now: n.Now,
		Scripts: c.scripts, Publish: func(messages []kv.Op) { n.Publish(context.WithoutCancel(ctx), messages) },
		Run:     func(req txn.Request) ([]byte, error) { return c.transactions.Do(ctx, req) },
		Reserve: func(int) error { return nil }, // the memory is the application's
		Do: func(ops []kv.Op) []node.Reply {
			for i := range ops {
				if ops[i].Need = read; ops[i].Verb.IsWrite() {
					ops[i].Need = write
				}
			}
			return n.DoAll(ctx, ops)
		},
	}, cmp.Or(readErr, writeErr)
}
