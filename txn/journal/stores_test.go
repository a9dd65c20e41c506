package journal

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// errInjected is not retried, so it causes no wait.
const errInjected = kv.Refusal("injected failure")

// fakeStores is a cluster's stores in one map. It runs the real functions of transactions.
type fakeStores struct {
	storage.Node
	// before, unless it is nil, can fail each operation.
	before func(*kv.Op) error
	// receipt is part of each result.
	receipt kv.Receipt

	mu      sync.Mutex // serializes DoAll
	entries map[string]kv.Entry
}

func (*fakeStores) Ring() *ring.Ring { return nil }

func (s *fakeStores) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	results := make([]kv.Result, len(ops))
	for i := range ops {
		r := &results[i]
		r.Receipt = s.receipt
		if errors.Is(ctx.Err(), context.Canceled) { // A deadline could pass on a slow machine.
			r.Err = ctx.Err()
		} else if s.before != nil {
			r.Err = s.before(&ops[i])
		}
		if r.Err == nil {
			r.Entry, r.Err = s.do(&ops[i])
		}
	}
	return results
}

func (s *fakeStores) do(op *kv.Op) (kv.Entry, error) {
	key := string(op.Key)
	var old *kv.Entry
	if e, ok := s.entries[key]; ok {
		old = &e
	}
	switch op.Verb {
	case kv.Put:
		s.set(key, &op.Entry)
	case kv.Delete:
		s.set(key, nil)
	case kv.Update:
		next, answer, err := storage.Functions()[op.Change.Func](old, op.Change.Args, 1)
		if err == nil {
			s.set(key, next)
		}
		return kv.Entry{Value: answer}, err
	default:
		if old == nil {
			return kv.Entry{}, kv.ErrNotFound
		}
		return *old, nil
	}
	return kv.Entry{}, nil
}

// set is a blind write, which deletes the key if e is nil.
func (s *fakeStores) set(key string, e *kv.Entry) {
	if e == nil {
		delete(s.entries, key)
		return
	}
	s.entries[key] = kv.Entry{Key: []byte(key), Value: bytes.Clone(e.Value), ContentType: e.ContentType}
}

// fail makes the operations on exactly these keys fail.
func (s *fakeStores) fail(keys ...string) {
	s.before = func(op *kv.Op) error {
		if slices.Contains(keys, string(op.Key)) {
			return errInjected
		}
		return nil
	}
}

// failOnce makes one operation fail after some have succeeded, and tells whether it has.
func (s *fakeStores) failOnce(after int) (failed func() bool) {
	s.before = func(*kv.Op) error {
		after--
		if after == -1 {
			return errInjected
		}
		return nil
	}
	return func() bool { return after < 0 }
}

// value returns the stored value of a key or page, or "" if it is missing.
func (s *fakeStores) value(key string) string {
	value := s.entries[key].Value
	if isPage(key) {
		_, value, _ = format.SplitStoredPage(value)
	}
	return string(value)
}

// claimOf returns the stored claim of a key, or the zero ID.
func (s *fakeStores) claimOf(key string) claim.ID {
	c, _ := claim.Parse(new(s.entries[key]))
	return c.ID
}

func isPage(key string) bool {
	return format.IsPageKey([]byte(key)) || format.HeaderOf([]byte(key)) != 0
}
