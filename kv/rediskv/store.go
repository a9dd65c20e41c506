package rediskv

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/internal/gate"
)

var (
	_ kv.Store        = (*Store)(nil)
	_ kv.Scanner      = (*Store)(nil)
	_ kv.Surveyor     = (*Store)(nil)
	_ kv.Bounded      = (*Store)(nil)
	_ kv.Counter      = (*Store)(nil)
	_ kv.Expirer      = (*Store)(nil)
	_ kv.Purger       = (*Store)(nil)
	_ kv.Metadata     = (*Store)(nil)
	_ kv.BatchGetter  = (*Store)(nil)
	_ kv.LossNotifier = (*Store)(nil)
)

// Store is a [kv.Store] backed by a Redis server or a Redis Cluster.
//
// If a connection breaks or the server is temporarily unable to answer, a call retries a few times within its
// deadline, and then returns [kv.ErrUnavailable]. The store recovers automatically when the server does,
// unless the server has lost data (see [Store.Lost]).
type Store struct {
	client   client
	target   *target
	layout   *layout
	scripts  scripts
	timeout  time.Duration
	counting time.Duration // how long Stats waits
	log      hclog.Logger
	gate     gate.Gate
	lease    lease
	eviction eviction
	sweep    sweeper
	last     lastStats
	gone     chan struct{} // closed when data loss is detected; returned by Lost
}

// Get implements [kv.Store].
func (s *Store) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	partition, group := s.layout.place(key)
	var data []byte
	err := s.do(ctx, "get", func(ctx context.Context) (err error) {
		data, err = redis.Bytes(s.client.do(ctx, "HGET", s.layout.hash(partition), key))
		if errors.Is(err, redis.ErrNil) {
			err = cmp.Or(s.checkGuard(ctx, group), err)
		}
		return err
	})
	if err != nil {
		return kv.Entry{}, err
	}
	e, err := kv.ParseEntry(data)
	if err != nil {
		return kv.Entry{}, err
	}
	e.Key = key
	if cap(dst) >= len(e.Value) {
		e.Value = append(dst[:0], e.Value...)
	}
	return e, nil
}

// Close implements [kv.Store]. It releases the lease if the server responds promptly, and otherwise
// leaves it to expire.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return kv.ErrClosed
	}
	s.lease.stop()
	s.release()
	return s.client.close()
}

// do runs op under a valid lease, and retries transient failures a few times within the store's timeout. It
// translates errors into those of package kv, and names the operation in them.
func (s *Store) do(ctx context.Context, operation string, op func(context.Context) error) error {
	if !s.gate.Enter() {
		return kv.ErrClosed
	}
	defer s.gate.Leave()
	if err := ctx.Err(); err != nil {
		return err
	}
	bound, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	err := s.retry(bound, func(ctx context.Context) error {
		if err := s.hold(ctx); err != nil {
			return err
		}
		err := op(ctx)
		switch {
		case errors.Is(err, errUnguarded) || isRedisError(err, "LEASE"):
			s.lease.invalidate()
		case (err == nil || errors.Is(err, redis.ErrNil)) && !s.lease.valid():
			// The reply may come from a restarted server, so check for data loss before trusting it.
			if held := s.hold(ctx); held != nil {
				return held
			}
		}
		return err
	})
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err() // The caller canceled, so do not report the store as unavailable.
	}
	return s.explain(operation, err)
}
