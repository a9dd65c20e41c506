package redisapi

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/txn"
)

// fake records the calls of the server. It has every method of Node, and all other test nodes embed it.
type fake struct {
	*fakenode.Node

	serves, reaches error

	mu      sync.Mutex       // guards what follows
	batches []int            // the number of operations in each call
	deliver func(*kv.Op) int // the server's Deliver method
}

func newFake(t testing.TB) *fake { return newFakeWith(t, fakenode.Options{}) }

// newFakeWithPages returns a node whose collections move into pages above inline bytes, or 8 KiB if that is 0.
func newFakeWithPages(t testing.TB, inline int) *fake {
	return newFakeWith(t, fakenode.Options{Transactions: txn.Config{Inline: collection.Limits{Soft: inline}}})
}

func newFakeWith(t testing.TB, opts fakenode.Options) *fake {
	return &fake{Node: fakenode.Start(t, opts)}
}

// failWith makes each operation on a client's key return the error of a function, unless that is nil.
func (f *fake) failWith(fail func(context.Context, *kv.Op) error) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	f.Fail = fail
}

func (*fake) CheckFeature(level feature.Level, what string) error {
	if level > feature.Supported {
		return fmt.Errorf("%w: %s needs feature level %d", feature.ErrDisabled, what, level)
	}
	return nil
}

func (f *fake) Do(ctx context.Context, op *kv.Op, dst []byte) node.Reply {
	f.noteBatch(1)
	return f.Node.Do(ctx, op, dst)
}

func (f *fake) DoAll(ctx context.Context, ops []kv.Op) []node.Reply {
	f.noteBatch(len(ops))
	return f.Node.DoAll(ctx, ops)
}

func (f *fake) noteBatch(size int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.batches = append(f.batches, size)
}

func (f *fake) Status(context.Context) (node.Status, error) {
	return node.Status{Members: []node.MemberState{{Name: "n1", Keys: int64(len(f.Live()))}}}, nil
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

func (f *fake) Engines() service.Engines    { return service.Engines{Transactions: f.Layer} }
func (*fake) Expired() int64                { return 0 }
func (*fake) LastTransfer(string) time.Time { return time.Time{} }
func (f *fake) Serves() error               { return f.serves }
func (f *fake) Reaches() error              { return f.reaches }
