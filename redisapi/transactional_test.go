package redisapi

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// transactional is a fake with a transaction layer.
type transactional struct {
	*fake
	layer *txn.Layer
}

// newTransactional returns a node whose collections move into pages above inline bytes, or 8 KiB if that is 0.
func newTransactional(t *testing.T, inline int) transactional {
	t.Helper()
	return newTransactionalWith(t, txn.Config{Inline: collection.Limits{Soft: inline}}, command.Cluster{})
}

func newTransactionalWith(t *testing.T, cfg txn.Config, cluster command.Cluster) transactional {
	t.Helper()
	f := newFake(t)
	cfg.Programs, cfg.Changes, cfg.Shrinks, cfg.Functions = map[string]txn.Program{}, map[string]txn.Change{}, map[string]bool{}, f.functions
	commands := command.AddNotifying(&cfg, nil)
	layer := txn.New(cfg)
	if cluster.Keys == nil {
		cluster.Keys = transactional{f, layer}
	}
	*commands = cluster
	f.functions = layer.Functions()
	layer.Attach(substrate{f})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = layer.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	return transactional{f, layer}
}

func (n transactional) Engines() service.Engines { return service.Engines{Transactions: n.layer} }

func (n transactional) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	results := substrate{n.fake}.DoAll(ctx, []kv.Op{*op})
	n.layer.Complete(ctx, []kv.Op{*op}, results, []int{0})
	return node.Reply{Result: results[0]}
}

func (n transactional) DoAll(ctx context.Context, ops []kv.Op) (replies []node.Reply) {
	for i := range ops {
		replies = append(replies, n.Do(ctx, &ops[i], nil))
	}
	return replies
}

// substrate is a fake as the txn.Substrate of a cluster of one.
type substrate struct{ *fake }

func (s substrate) DoAll(ctx context.Context, ops []kv.Op) (results []kv.Result) {
	for _, reply := range s.fake.DoAll(ctx, ops) {
		results = append(results, reply.Result)
	}
	return results
}

func (s substrate) Peek(ctx context.Context, key []byte) (kv.Entry, error) {
	reply := s.Do(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}, nil)
	return reply.Entry, reply.Err
}

// ScanRange returns the whole range in one page.
func (s substrate) ScanRange(_ context.Context, keys kv.Ranges, order node.Order, _ int) (page node.RangePage, err error) {
	if after := s.afterScan.Load(); after != nil {
		defer (*after)()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	add := func(e kv.Entry) {
		if keys.Contains(e.Key) {
			page.Entries = append(page.Entries, node.RangeEntry{ScanEntry: peer.ScanEntry{Entry: e, Size: len(e.Value)}, OnQuorum: true})
		}
	}
	for _, e := range s.entries {
		add(e)
	}
	for key, version := range s.deleted {
		if _, exists := s.entries[key]; !exists {
			add(kv.Entry{Key: []byte(key), Version: version, Deleted: true})
		}
	}
	slices.SortFunc(page.Entries, func(a, b node.RangeEntry) int { return order.Direction().Compare(a.Key, b.Key) })
	return page, nil
}

func (substrate) GCThreshold(context.Context) (int64, error) { return 0, nil }

func (s substrate) Now() int64              { return s.now().UnixMilli() }
func (substrate) Name() string              { return "n1" }
func (substrate) Room() (free, total int64) { return 0, 0 }
func (substrate) Enabled() error            { return nil }
func (substrate) Members() []string         { return []string{"n1"} }
func (substrate) MajorityUp([]byte) bool    { return true }
func (substrate) Immediate() bool           { return false }
func (substrate) Replicas([]byte) []string  { return []string{"n1"} }

func (substrate) AdvanceClock(to uint64) uint64 { return to }
func (substrate) Slowness() *slowness.Verdict   { return nil }
func (substrate) NoteLongWork()                 {}
func (substrate) Cache() evict.Cache            { return nil }
func (substrate) Evicted([]byte)                {}
func (substrate) WriteLatency() time.Duration   { return 0 }
func (substrate) CountRequests(int, time.Time)  {}

func (substrate) Send(context.Context, string, bool, []byte) ([]byte, error) {
	return nil, errors.New("there is no other node")
}

func (n transactional) Atomic(build node.PageBuilder) node.PageSource { return build.From(n.List) }

// List replaces claims, as a node does.
func (n transactional) List(ctx context.Context, req node.ListRequest) (node.Page, error) {
	page, err := n.fake.List(ctx, req)
	listed := page.Entries
	page.Entries = nil
	for _, e := range listed {
		if r := n.Do(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: namespace.ID(e.DB).Key(e.Key)}}, nil); r.Err == nil {
			e.ContentType = r.Entry.ContentType
			page.Entries = append(page.Entries, e)
		}
	}
	return page, err
}

func (s substrate) SendOn(ctx context.Context, name string, _ uint8, message []byte) ([]byte, error) {
	return s.Send(ctx, name, false, message)
}
