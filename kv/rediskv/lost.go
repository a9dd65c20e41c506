package rediskv

import (
	"context"
	"errors"
	"fmt"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

// A server can lose data while the node is running. The node has acknowledged that data to others, so the store
// must neither report lost keys as absent nor continue under the same identity. These rules ensure that:
//
//   - Each lease renewal increments a counter for the namespace (the beat) and, in a Cluster, one for each
//     group (its mark). If a counter is missing or has decreased, data was lost.
//   - A reply on a new connection is trusted only once the lease has been renewed after connecting. This
//     detects restarts, because they close all connections.
//   - A server can also be flushed without closing connections. Each group therefore has a guard, a key that
//     must always exist. Scripts write nothing if the guard is missing, so lost entries stay missing. A read
//     that finds no entry also checks the guard.
//   - After a loss, the store deletes its metadata and fails permanently.

// lossError describes the data loss that was detected.
type lossError struct{ what string }

func (e *lossError) Error() string { return e.what }

// Lost implements [kv.LossNotifier].
func (s *Store) Lost() <-chan struct{} { return s.gone }

// lose makes the store fail permanently, deletes its metadata and releases its lease. It returns the error
// that all later calls get. The caller must hold lease.turn.
func (s *Store) lose(ctx context.Context, loss *lossError) error {
	lost := fmt.Errorf("%w: %w", kv.ErrLost, loss)
	s.lease.lost.Store(&lost)
	s.lease.invalidate()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timeout)
	defer cancel()
	s.log.Error("redis has lost data", "redis", s.target.String(), "lost", loss.what)
	s.dropMeta(ctx)
	close(s.gone)
	return lost
}

// dropMeta deletes the metadata and releases the lease, unless another process holds it.
func (s *Store) dropMeta(ctx context.Context) {
	keys := []string{s.layout.root + "lease", s.layout.root + "meta"} // Both keys are in the same slot.
	if _, err := s.client.run(ctx, s.scripts.drop, keys, s.lease.holder); err != nil {
		s.log.Warn("cannot delete the stale node metadata in redis", "redis", s.target.String(), "error", err)
	}
}

// guard returns the Redis key whose existence shows that a group has not been flushed. On a standalone server
// it is the lease. In a Cluster it is the group's mark, because the lease is in another slot.
func (s *Store) guard(group int) string {
	if s.target.cluster() {
		return s.layout.groups[group] + "mark"
	}
	return s.layout.root + "lease"
}

// guardValue returns the value that a group's guard key must have for a script to write entries. In a Cluster
// it is empty, which means that the key only has to exist.
func (s *Store) guardValue() string {
	if s.target.cluster() {
		return ""
	}
	return s.lease.holder
}

// guarded checks the reply to a GET of a guard key. If the key is missing or names another lease holder, it
// returns errUnguarded, which makes Store.do renew the lease.
func (s *Store) guarded(reply any, err error) error {
	value, err := redis.String(reply, err)
	namesOtherHolder := err == nil && s.guardValue() != "" && value != s.guardValue()
	if errors.Is(err, redis.ErrNil) || namesOtherHolder {
		return errUnguarded
	}
	return err
}

// checkGuard returns nil if a group's guard key is intact, which shows that a missing entry is really absent
// and was not lost.
func (s *Store) checkGuard(ctx context.Context, group int) error {
	return s.guarded(s.client.do(ctx, "GET", s.guard(group)))
}
