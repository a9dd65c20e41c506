// Package fakenode has the fake node that tests put below a service. It keeps its entries in maps, and runs a real
// transaction layer on them, so that requests take the same routes as in a server.
package fakenode

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/condtxn"
)

// Options are the settings of a Node. The zero value is ready to use.
type Options struct {
	// Transactions configures the layer. The Redis commands and conditional transactions are added to it.
	Transactions txn.Config
	// Cluster is what scripts see of the cluster. Its Keys default to the Node.
	Cluster command.Cluster
	// Notifications receives the keyspace events of commands. It may be nil.
	Notifications *notify.Bus
	// Now is the clock by which keys expire. The default is time.Now.
	Now func() time.Time
	// VersionOf returns the version of the nth write to a client's key. The default follows the clock.
	VersionOf func(n uint64) kv.Version
}

// Node is a cluster of one member, n1. It has the methods of service.Node, except for Engines.
type Node struct {
	*Store
	Layer *txn.Layer
}

// Start returns a node whose transaction layer runs until the test ends.
func Start(t testing.TB, opts Options) *Node {
	t.Helper()
	placement, err := ring.New(ring.Record{
		Version: 17, Cluster: "c1", Partitions: 8, Replicas: 1,
		Members: []ring.Member{{Name: "n1", Weight: 1}},
	})
	if err != nil {
		t.Fatal(err)
	}

	cfg := opts.Transactions
	cfg.Programs = map[string]txn.Program{condtxn.Name: condtxn.Program}
	cfg.Changes = map[string]txn.Change{}
	cfg.Shrinks = map[string]bool{}
	cfg.Functions = command.Functions()
	maps.Copy(cfg.Functions, opts.Transactions.Functions)
	commands := command.AddNotifying(&cfg, opts.Notifications)

	n := &Node{Layer: txn.New(cfg)}
	n.Store = newStore(placement, n.Layer.Functions(), opts)
	*commands = opts.Cluster
	if commands.Keys == nil {
		commands.Keys = n
	}
	n.Layer.Attach(substrate{store: n.Store})

	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Layer.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	return n
}

// Do performs an operation, and hands it to the executor if a transaction is using its key.
func (n *Node) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	results := []kv.Result{n.perform(ctx, op)}
	n.Layer.Complete(ctx, []kv.Op{*op}, results, []int{0})
	return node.Reply{Result: results[0]}
}

// DoAll performs operations one after the other.
func (n *Node) DoAll(ctx context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range ops {
		replies[i] = n.Do(ctx, &ops[i], nil)
	}
	return replies
}

// List returns a page of keys in the order of partitions. It replaces claims, as a node does.
func (n *Node) List(ctx context.Context, req node.ListRequest) (node.Page, error) {
	page := n.list(req)
	entries, err := n.resolve(ctx, page.Entries, req.Values)
	if err != nil {
		return node.Page{}, err
	}
	page.Entries = entries
	return page, nil
}

// Atomic builds pages from List.
func (n *Node) Atomic(build node.PageBuilder) node.PageSource { return build.From(n.List) }

// Flush deletes the keys of a database one by one.
func (n *Node) Flush(ctx context.Context, db int) error {
	for _, e := range n.list(node.ListRequest{DB: db, Limit: -1}).Entries {
		if err := n.Do(ctx, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: storedKey(&e)}}, nil).Err; err != nil {
			return err
		}
	}
	return nil
}

// resolve returns the committed state of listed entries, without those that a transaction has deleted.
func (n *Node) resolve(ctx context.Context, listed []node.Listed, withValues bool) ([]node.Listed, error) {
	var resolved []node.Listed
	for _, e := range listed {
		if claim.Is(&e.Entry) {
			reply := n.Do(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: storedKey(&e)}}, nil)
			if errors.Is(reply.Err, kv.ErrNotFound) {
				continue
			}
			if reply.Err != nil {
				return nil, reply.Err
			}
			reply.Entry.Key = e.Key
			e.Entry = reply.Entry
			e.Size = len(e.Value)
		}
		if !withValues {
			e.Value = nil
		}
		resolved = append(resolved, e)
	}
	return resolved, nil
}

// Count has no counts, so the service lists the keys.
func (*Node) Count(context.Context) ([]node.KeyCount, error) { return nil, node.ErrCounting }

// CountSlots has no counts either.
func (*Node) CountSlots(context.Context, keyhash.SlotRange) (node.KeyCount, error) {
	return node.KeyCount{}, node.ErrCounting
}

// Publish reaches no subscriber.
func (*Node) Publish(_ context.Context, messages []kv.Op) []int { return make([]int, len(messages)) }

// PinTombstones pins nothing, because the store keeps all.
func (*Node) PinTombstones() (since int64, release func()) { return 0, func() {} }

// Isolated returns false.
func (*Node) Isolated() bool { return false }

// CheckFeature accepts every level.
func (*Node) CheckFeature(feature.Level, string) error { return nil }
