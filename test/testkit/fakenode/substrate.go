package fakenode

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn"
)

// substrate is a Store as the txn.Substrate of a cluster of one.
type substrate struct {
	txn.NoNode
	store *Store
}

func (s substrate) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	for i := range ops {
		results[i] = s.store.perform(ctx, &ops[i])
	}
	return results
}

func (s substrate) Peek(ctx context.Context, key []byte) (kv.Entry, error) {
	result := s.store.perform(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}})
	return result.Entry, result.Err
}

func (s substrate) List(_ context.Context, req node.ListRequest) (node.Page, error) {
	return s.store.list(req), nil
}

// ScanRange returns the whole range in one page.
func (s substrate) ScanRange(_ context.Context, keys kv.Ranges, order node.Order, _ int) (node.RangePage, error) {
	if after := s.store.AfterScan.Load(); after != nil {
		defer (*after)()
	}
	s.store.Mu.Lock()
	defer s.store.Mu.Unlock()
	var page node.RangePage
	for _, e := range s.store.Entries {
		if keys.Contains(e.Key) {
			page.Entries = append(page.Entries, node.RangeEntry{ScanEntry: peer.ScanEntry{Entry: e, Size: len(e.Value)}, OnQuorum: true})
		}
	}
	slices.SortFunc(page.Entries, func(a, b node.RangeEntry) int { return order.Direction().Compare(a.Key, b.Key) })
	return page, nil
}

func (substrate) Send(context.Context, string, bool, []byte) ([]byte, error) {
	return nil, errors.New("there is no other node")
}

func (s substrate) SendOn(ctx context.Context, name string, _ uint8, message []byte) ([]byte, error) {
	return s.Send(ctx, name, false, message)
}

func (s substrate) Now() int64                               { return s.store.now().UnixMilli() }
func (s substrate) Ring() *ring.Ring                         { return s.store.placement }
func (substrate) GCThreshold(context.Context) (int64, error) { return 0, nil }
func (substrate) PinTombstones() (int64, func())             { return 0, func() {} }
func (substrate) Name() string                               { return "n1" }
func (substrate) Room() (free, total int64)                  { return 0, 0 }
func (substrate) Enabled() error                             { return nil }
func (substrate) Members() []string                          { return []string{"n1"} }
func (substrate) Replicas([]byte) []string                   { return []string{"n1"} }
