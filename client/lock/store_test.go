package lock

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// fakeStore runs a lock's transactions in a synctest bubble.
type fakeStore struct {
	mu       sync.Mutex
	values   map[string]string
	expires  map[string]time.Time
	requests int
	// fault, if not nil, handles each request. It may call apply.
	fault func(ctx context.Context, apply func() *client.TxnResult) (*client.TxnResult, error)
}

func newFakeStore() *fakeStore {
	return &fakeStore{values: map[string]string{}, expires: map[string]time.Time{}}
}

func (s *fakeStore) inject(fault func(context.Context, func() *client.TxnResult) (*client.TxnResult, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = fault
}

// fail makes all requests fail with err.
func (s *fakeStore) fail(err error) {
	s.inject(func(context.Context, func() *client.TxnResult) (*client.TxnResult, error) { return nil, err })
}

func (s *fakeStore) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

func (s *fakeStore) Txn(ctx context.Context, t client.Txn) (*client.TxnResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.requests++
	fault := s.fault
	s.mu.Unlock()
	if fault != nil {
		return fault(ctx, func() *client.TxnResult { return s.apply(t) })
	}
	return s.apply(t), nil
}

func (s *fakeStore) apply(t client.Txn) *client.TxnResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, at := range s.expires {
		if !time.Now().Before(at) {
			delete(s.values, key)
		}
	}
	result := &client.TxnResult{Succeeded: true}
	for _, c := range t.If {
		value, exists := s.values[*c.Key]
		if c.Exists != nil {
			result.Succeeded = exists == *c.Exists
		} else {
			result.Succeeded = exists && value == *c.Value
		}
	}
	ops := t.Else
	if result.Succeeded {
		ops = t.Then
	}
	for _, op := range ops {
		result.Results = append(result.Results, s.run(op))
	}
	return result
}

func (s *fakeStore) run(op client.TxnOp) client.BatchResult {
	key := *op.Key
	switch op.Op {
	case "put":
		ttl, _ := time.ParseDuration(op.TTL)
		s.values[key] = *op.Value
		s.expires[key] = time.Now().Add(ttl)
	case "add":
		n, _ := strconv.ParseInt(s.values[key], 10, 64)
		s.values[key] = strconv.FormatInt(n+*op.By, 10)
	case "delete":
		delete(s.values, key)
	}
	value, exists := s.values[key]
	if !exists && op.Op == "get" {
		return client.BatchResult{Op: op.Op, Key: &key, Status: http.StatusNotFound}
	}
	return client.BatchResult{Op: op.Op, Key: &key, Status: http.StatusOK, Value: &value}
}
