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

// Store is a [kv.Store] in a Redis server or a Redis Cluster.
//
// A call that meets a lost connection, or a server that cannot answer just
// then, tries again a few times within its deadline, and then returns
// [kv.ErrUnavailable]. The store goes on by itself when the server does, unless
// that has lost what it held: see Lost.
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
	gone     chan struct{} // see Lost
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

// Close implements [kv.Store]. It gives the lease back where the server can be
// reached soon; else it lapses.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return kv.ErrClosed
	}
	s.lease.stop()
	s.release()
	return s.client.close()
}

// do lets op try what it does until it succeeds, it fails for good, or there
// is no use in another try: a few times, and not longer than the store's
// timeout. Its errors are those that stores return. operation is for them.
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
		case errors.Is(err, errUnguarded) || says(err, "LEASE"):
			s.lease.doubt()
		case (err == nil || errors.Is(err, redis.ErrNil)) && !s.lease.sure():
			// It may have come from a server that has lost what it held.
			if held := s.hold(ctx); held != nil {
				return held
			}
		}
		return err
	})
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err() // the caller's own doing
	}
	return s.explain(operation, err)
}
