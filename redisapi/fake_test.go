package redisapi

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// fake is a node that stores its entries in a map. It has every method of Node, and all other test nodes embed it.
// It has no executor: see transactional.
type fake struct {
	functions map[string]kv.Func
	ring      *ring.Ring
	now       func() time.Time // the clock by which keys expire

	serves, reaches error

	gate claim.Gate
	// afterScan, if set, is called after each scan of a range.
	afterScan atomic.Pointer[func()]

	mu      sync.Mutex // guards what follows
	entries map[string]kv.Entry
	deleted map[string]kv.Version // the versions of tombstones
	stamp   uint64
	fail    func(op *kv.Op) error // if set, its error fails the operation
	until   time.Time             // the deadline of the last operation
	batches []int                 // the number of operations in each call
	deliver func(*kv.Op) int      // the server's Deliver method
}

func newFake(t testing.TB) *fake {
	t.Helper()
	r, err := ring.New(ring.Record{
		Version: 17, Cluster: "c1", Partitions: 8, Replicas: 1,
		Members: []ring.Member{{Name: "n1", Weight: 1}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return &fake{functions: command.Functions(), ring: r, now: time.Now, entries: map[string]kv.Entry{}, deleted: map[string]kv.Version{}}
}

func (*fake) CheckFeature(level feature.Level, what string) error {
	if level > feature.Supported {
		return fmt.Errorf("%w: %s needs feature level %d", feature.ErrDisabled, what, level)
	}
	return nil
}

func (f *fake) Do(ctx context.Context, op *kv.Op, dst []byte) node.Reply {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.batches = append(f.batches, 1)
	return f.do(ctx, op, dst)
}

func (f *fake) DoAll(ctx context.Context, ops []kv.Op) []node.Reply {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.batches = append(f.batches, len(ops))
	replies := make([]node.Reply, len(ops))
	for i := range ops {
		replies[i] = f.do(ctx, &ops[i], nil)
	}
	return replies
}

func (f *fake) do(ctx context.Context, op *kv.Op, dst []byte) (reply node.Reply) {
	f.until, _ = ctx.Deadline()
	if reply.Err = ctx.Err(); reply.Err == nil && f.fail != nil {
		reply.Err = f.fail(op)
	}
	if reply.Err != nil {
		return reply
	}
	now := f.now().UnixMilli()
	old, found := f.entries[string(op.Key)]
	if !found {
		old = kv.Entry{Deleted: true, Version: f.deleted[string(op.Key)]}
	}
	if op.Verb != kv.Get && !op.Blind {
		visible, err := f.gate.Admit(op, &old, now)
		if err != nil {
			return node.Reply{Result: kv.Result{Err: err}}
		}
		old = *visible
	}
	reply.Existed = old.Live(now)
	var held *kv.Entry
	if reply.Existed {
		held = &old
	}
	if op.Verb != kv.Get && op.If != nil && !op.If.Holds(&old, now) {
		reply.Err = kv.ErrPrecondition
		return reply
	}
	next := &kv.Entry{Value: op.Value, ContentType: op.ContentType, Expires: op.Expires}
	switch op.Verb {
	case kv.Get:
		if held == nil {
			reply.Entry.Version, reply.Err = old.Version, kv.ErrNotFound
			return reply
		}
		reply.Entry = old
		reply.Entry.Value = append(dst, old.Value...)
		return reply
	case kv.Delete:
		next = nil
	case kv.Update:
		var answer []byte
		if next, answer, reply.Err = f.functions[op.Change.Func](held, op.Change.Args, now); reply.Err != nil {
			return reply
		}
		reply.Entry.Value = bytes.Clone(answer)
		if next == held {
			return reply
		}
	}
	f.stamp++
	reply.Entry.Version = kv.Version{Time: uint64(now)<<16 + f.stamp, Node: 7}
	if next == nil {
		delete(f.entries, string(op.Key))
		f.deleted[string(op.Key)] = reply.Entry.Version
		return reply
	}
	f.entries[string(op.Key)] = kv.Entry{
		Key: bytes.Clone(op.Key), Value: bytes.Clone(next.Value), ContentType: next.ContentType, Expires: next.Expires,
		Version: reply.Entry.Version,
	}
	return reply
}

// List gives the keys in the order of (partition, key), as a node does. Its cursor is the next
// key.
func (f *fake) Atomic(build node.PageBuilder) node.PageSource { return build.From(f.List) }

func (f *fake) List(_ context.Context, req node.ListRequest) (node.Page, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []kv.Entry
	for _, e := range f.entries {
		db, key := namespace.Split(e.Key)
		if e.Live(f.now().UnixMilli()) && bytes.HasPrefix(key, req.Prefix) && (req.DB == int(db) || req.DB == node.AllDatabases && db != namespace.Internal) {
			all = append(all, e)
		}
	}
	order := func(a, b []byte) int {
		return cmp.Or(cmp.Compare(f.ring.Partition(a), f.ring.Partition(b)), bytes.Compare(a, b))
	}
	slices.SortFunc(all, func(a, b kv.Entry) int { return order(a.Key, b.Key) })
	page := node.Page{Complete: true}
	for _, e := range all {
		if req.Cursor != "" && order(e.Key, []byte(req.Cursor)) < 0 || f.ring.Partition(e.Key) < req.From {
			continue
		}
		if len(page.Entries) == req.Limit {
			page.Complete, page.Cursor, page.Next = false, string(e.Key), f.ring.Partition(e.Key)
			break
		}
		size := len(e.Value)
		db, key := namespace.Split(e.Key)
		e.Key, e.Value = key, nil
		page.Entries = append(page.Entries, node.Listed{Entry: e, Size: size, DB: int(db)})
	}
	return page, nil
}

func (f *fake) Status(context.Context) (node.Status, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return node.Status{Members: []node.MemberState{{Name: "n1", Keys: int64(len(f.entries))}}}, nil
}

func (f *fake) Publish(_ context.Context, messages []kv.Op) []int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.batches = append(f.batches, len(messages))
	receivers := make([]int, len(messages))
	for i := range messages {
		receivers[i] = f.deliver(&messages[i])
	}
	return receivers
}

// Count has no counts, so the service lists the keys.
func (*fake) Count(context.Context) ([]node.KeyCount, error) { return nil, node.ErrCounting }

func (*fake) CountSlots(context.Context, keyhash.SlotRange) (node.KeyCount, error) {
	return node.KeyCount{}, node.ErrCounting
}

func (f *fake) Flush(ctx context.Context, db int) error {
	page, err := f.List(ctx, node.ListRequest{DB: db, Limit: -1})
	for _, e := range page.Entries {
		err = cmp.Or(err, f.Do(ctx, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: namespace.ID(e.DB).Key(e.Key)}}, nil).Err)
	}
	return err
}

func (*fake) Engines() service.Engines       { return service.Engines{} }
func (*fake) PinTombstones() (int64, func()) { return 0, func() {} }
func (*fake) Isolated() bool                 { return false }
func (*fake) Expired() int64                 { return 0 }
func (*fake) LastTransfer(string) time.Time  { return time.Time{} }

func (f *fake) Ring() *ring.Ring { return f.ring }
func (f *fake) Serves() error    { return f.serves }
func (f *fake) Reaches() error   { return f.reaches }
