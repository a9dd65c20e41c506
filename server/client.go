package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/server/assembly"
	"github.com/thunderdb/thunderdb/service"
)

// Client reads and writes any key of the cluster through the embedded node, without HTTP or
// authentication. It has the main methods of [client.Client]. Their errors match the same sentinels,
// but are never a [client.Problem]. It does not retry, and leaves receipts empty. Each call to the cluster
// times out after 10 seconds, or a little more for a large transaction. It is safe for concurrent use.
//
// It puts no limit on the size of a batch. It also accepts a few mistakes that [client.Client] rejects:
// [client.KeepVersions] on a write or batch, an invalid replica count that the call does not use, and a batch
// operation with both forms of its key or value.
type Client struct {
	mu      sync.RWMutex      // held for reading by each call, so that the node's shutdown waits for it
	process *assembly.Process // nil while the node is not running
}

// maxTimeout limits a call to the node, whatever its context allows.
const maxTimeout = skew.Timeout

// serve directs calls to p until ctx is done, and then waits for the calls in flight.
func (c *Client) serve(ctx context.Context, p *assembly.Process) error {
	c.set(p)
	<-ctx.Done()
	c.set(nil)
	return nil
}

func (c *Client) set(p *assembly.Process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.process = p
}

var errNotRunning = fmt.Errorf("%w: the node is not running", node.ErrNotReady)

// ready returns nil if the node is serving and has its share of the data, or an error that says why not.
func (c *Client) ready() error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.process == nil {
		return errNotRunning
	}
	return c.process.Ready()
}

// with calls do with a session of the running node.
func (c *Client) with(ctx context.Context, do func(*service.Session) error) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.process != nil {
		c.process.Service.AwaitStartup(ctx)
	}
	if ctx.Err() != nil {
		return peer.ErrLate
	}
	if c.process == nil {
		return errNotRunning
	}
	if err := c.process.Service.AwaitedData(); err != nil {
		return err
	}
	session := c.process.Service.Open(ctx, new(clientmem.Room), auth.Cluster)
	defer session.Close()
	err := do(session)
	c.process.Service.Sizes.Note("embedded", err)
	return err
}

// Get returns the value of key, or [client.ErrNotFound]. See [client.Client.Get].
func (c *Client) Get(ctx context.Context, key string, opts ...client.Option) (*client.Item, error) {
	reply, err := c.do(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}, opts)
	if err != nil {
		return nil, err
	}
	e := &reply.Entry
	typeName, err := jsonvalue.Render(e)
	if err != nil {
		return nil, fmt.Errorf("get %q: %w", key, clientError(ctx, err, false, false))
	}
	item := &client.Item{
		Value: e.Value, Size: int64(len(e.Value)), ContentType: cmp.Or(e.ContentType, service.BinaryType),
		ETag: service.ETag(e.Version), Modified: e.Version.Wall().Truncate(time.Second), Owner: reply.Owner, Type: typeName,
	}
	if e.Expires != 0 {
		item.Expires = time.UnixMilli(e.Expires)
	}
	return item, nil
}

// Put stores value under key. See [client.Client.Put].
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...client.Option) (*client.PutResult, error) {
	reply, err := c.do(ctx, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: value}}, opts)
	if err != nil {
		return nil, err
	}
	return &client.PutResult{ETag: service.ETag(reply.Entry.Version), Created: !reply.Existed, Owner: reply.Owner}, nil
}

// Renew makes key expire after ttl from now. See [client.Client.Renew].
func (c *Client) Renew(ctx context.Context, key string, ttl time.Duration, opts ...client.Option) (*client.PutResult, error) {
	op := kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}}
	reply, err := c.doWith(ctx, (*service.Session).Renew, &op, append(slices.Clip(opts), client.TTL(ttl)))
	if err != nil {
		return nil, err
	}
	return &client.PutResult{ETag: service.ETag(reply.Entry.Version), Owner: reply.Owner}, nil
}

// Add atomically adds n to the integer at key and returns the sum. See [client.Client.Add].
func (c *Client) Add(ctx context.Context, key string, n int64, opts ...client.Option) (int64, error) {
	sum, err := c.patch(ctx, key, client.Patch{Add: &n}, opts)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(string(sum), 10, 64)
}

// Append atomically appends data to the value of key. See [client.Client.Append].
func (c *Client) Append(ctx context.Context, key string, data []byte, opts ...client.Option) error {
	_, err := c.patch(ctx, key, client.Patch{AppendB64: append([]byte{}, data...)}, opts)
	return err
}

// patch applies p to key atomically, and returns the update's result, such as the new sum.
func (c *Client) patch(ctx context.Context, key string, p client.Patch, opts []client.Option) ([]byte, error) {
	change, err := httpapi.ChangeOf(&p)
	if err != nil {
		return nil, err
	}
	reply, err := c.do(ctx, &kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}, Change: change}, opts)
	return reply.Entry.Value, err
}

// Delete removes key. See [client.Client.Delete].
func (c *Client) Delete(ctx context.Context, key string, opts ...client.Option) error {
	_, err := c.do(ctx, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}}, opts)
	return err
}

// do performs op with the given options.
func (c *Client) do(ctx context.Context, op *kv.Op, opts []client.Option) (node.Reply, error) {
	return c.doWith(ctx, (*service.Session).Do, op, opts)
}

// doWith is do with another method of the session.
func (c *Client) doWith(ctx context.Context, perform func(*service.Session, *kv.Op) *node.Reply, op *kv.Op, opts []client.Option) (reply node.Reply, err error) {
	asked := settings(opts)
	var selector *kv.Condition
	err = c.with(ctx, func(s *service.Session) error {
		if err := apply(s, op, &asked); err != nil {
			return err
		}
		if op.Verb == kv.Get {
			selector = op.If
			op.If = nil
		}
		reply = *perform(s, op)
		reply.Entry.Value = detached(reply.Entry.Value)
		return reply.Err
	})
	if err != nil {
		err = clientError(ctx, err, op.Verb.IsWrite(), reply.Receipt.Answered > 0)
	} else if selector != nil {
		err = checkReadCondition(selector, &reply.Entry)
	}
	if err != nil {
		return reply, fmt.Errorf("%s %q: %w", op.Verb, op.Key, err)
	}
	return reply, nil
}

// detached returns a value that stays valid when its session is closed.
func detached(value []byte) []byte {
	if len(value) <= service.ReusedBytes {
		return bytes.Clone(value)
	}
	return slices.Clip(value)
}
