package server

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/internal/watch"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Client reads and writes any key of the cluster through the embedded node, without HTTP or
// authentication. Its methods have the same options, results and errors as those of
// [client.Client], except that it does not retry and leaves receipts empty. Operations time out
// after 10 seconds at most. It is safe for concurrent use.
type Client struct {
	mu           sync.RWMutex // held for reading by each call, so that the node's end waits for it
	node         *node.Node   // nil while it does not run
	scripts      *command.Scripts
	transactions *txn.Layer
	watches      *watch.Hub
	maxValue     int
}

const (
	maxKey     = 1024             // bytes
	maxTimeout = 10 * time.Second // of an operation, whatever its context allows
	pageKeys   = 1000             // of a listing

	typeBinary = "application/octet-stream" // of values that were stored without a type
)

// serve has calls go to a node until ctx ends, and returns when all have.
func (c *Client) serve(ctx context.Context, n served, maxValue int) error {
	c.set(n, maxValue)
	<-ctx.Done()
	c.set(served{}, 0)
	return nil
}

func (c *Client) set(n served, maxValue int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node, c.scripts, c.transactions, c.maxValue = n.Node, n.scripts, n.transactions, maxValue
	c.watches = n.watches
}

// ready returns nil where the node serves and holds its part of the data, else what it waits for.
func (c *Client) ready() error {
	return c.with(context.Background(), func(_ context.Context, n *node.Node) error { return n.Ready() })
}

// with calls do with the node that runs.
func (c *Client) with(ctx context.Context, do func(context.Context, *node.Node) error) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if ctx.Err() != nil {
		return peer.ErrLate
	}
	if c.node == nil {
		return fmt.Errorf("%w: the node is not running", node.ErrNotReady)
	}
	if end, ok := ctx.Deadline(); ok && time.Until(end) > maxTimeout { // without any, the node has its own
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, maxTimeout)
		defer cancel()
	}
	return do(ctx, c.node)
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
		return nil, fmt.Errorf("get %q: %w", key, told(ctx, err, false, false))
	}
	item := &client.Item{
		Value: slices.Clip(e.Value), Size: int64(len(e.Value)), ContentType: cmp.Or(e.ContentType, typeBinary),
		ETag: etag(e.Version), Modified: e.Version.Wall().Truncate(time.Second), Owner: reply.Owner, Type: typeName,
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
	return &client.PutResult{ETag: etag(reply.Entry.Version), Created: !reply.Existed, Owner: reply.Owner}, nil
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

// patch returns what the change answers that p asks for.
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

// Keys lists the cluster's live keys that begin with prefix. See [client.Client.Keys].
func (c *Client) Keys(ctx context.Context, prefix string) iter.Seq2[client.KeyInfo, error] {
	return func(yield func(client.KeyInfo, error) bool) {
		ask := node.ListRequest{Prefix: []byte(prefix), Limit: pageKeys}
		for {
			var page node.Page
			err := c.with(ctx, func(ctx context.Context, n *node.Node) (err error) {
				if page, err = n.List(ctx, ask); err != nil {
					return err
				}
				return c.transactions.Measure(ctx, page.Entries)
			})
			if err != nil {
				yield(client.KeyInfo{}, fmt.Errorf("list keys %q: %w", prefix, told(ctx, err, false, false)))
				return
			}
			for i := range page.Entries {
				if !yield(keyInfo(&page.Entries[i]), nil) {
					return
				}
			}
			if page.Complete {
				return
			}
			ask.Cursor = page.Cursor
		}
	}
}

func keyInfo(e *node.Listed) client.KeyInfo {
	info := client.KeyInfo{ETag: etag(e.Version), Size: e.Size}
	if t := collection.TypeOf(e.ContentType); t != collection.String {
		info.Type = t.String()
	}
	if utf8.Valid(e.Key) {
		info.Key = string(e.Key)
	} else {
		info.KeyB64 = e.Key
	}
	if e.Expires != 0 {
		expires := time.UnixMilli(e.Expires)
		info.Expires = &expires
	}
	return info
}

// do carries out op as opts ask for.
func (c *Client) do(ctx context.Context, op *kv.Op, opts []client.Option) (reply node.Reply, err error) {
	asked := settings(opts)
	failed := c.with(ctx, func(ctx context.Context, n *node.Node) error {
		if err = c.ask(op, &asked, n); err != nil {
			return nil
		}
		c.transactions.Inline(op)
		reply = n.Do(ctx, namespace.ID(0).Op(op), nil)
		txn.Inlined(op, &reply.Result)
		if reply.Err == nil && op.Verb == kv.Get && op.If != nil {
			err = selects(op.If, &reply.Entry)
		}
		return reply.Err
	})
	if failed != nil {
		err = told(ctx, failed, op.Verb.IsWrite(), reply.Receipt.Answered > 0)
	}
	if err != nil {
		return reply, fmt.Errorf("%s %q: %w", op.Verb, op.Key, err)
	}
	return reply, nil
}
