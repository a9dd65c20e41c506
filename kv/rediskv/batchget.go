package rediskv

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

// getWindow is the maximum number of keys that are read in one pipeline.
const getWindow = 512

// GetBatch implements [kv.BatchGetter]. It reads 512 keys at a time. If the server fails to answer for some of
// them, the keys not yet requested get the same error, even if they are on a healthy node of a Redis Cluster.
func (s *Store) GetBatch(ctx context.Context, keys [][]byte, found []kv.Entry, errs []error) {
	for len(keys) > 0 {
		n := min(len(keys), getWindow)
		err := s.getWindow(ctx, keys[:n], found[:n], errs[:n])
		keys = keys[n:]
		found = found[n:]
		errs = errs[n:]
		if err != nil {
			for i := range keys {
				found[i] = kv.Entry{}
				errs[i] = err
			}
			return
		}
	}
}

// getWindow reads all keys in one pipeline, and retries those that fail with a transient error. If some keys
// remain unanswered, it returns their error.
func (s *Store) getWindow(ctx context.Context, keys [][]byte, found []kv.Entry, errs []error) error {
	answers := make([]*command, len(keys))
	err := s.do(ctx, "get", func(ctx context.Context) error {
		var open []*command
		for i, key := range keys {
			if answers[i] == nil || retryable(answers[i].err) {
				partition, _ := s.layout.place(key)
				answers[i] = newCommand("HGET", s.layout.hash(partition), key)
				open = append(open, answers[i])
			}
		}
		s.client.send(ctx, open...)
		for _, answer := range answers {
			if err := answer.err; retryable(err) {
				return err
			}
		}
		return s.checkMissing(ctx, keys, answers)
	})
	trusted := err == nil || s.lease.valid()
	for i, answer := range answers {
		found[i] = kv.Entry{}
		errs[i] = err
		if answer == nil {
			continue // The key was never read.
		}
		absenceIsUnverified := err != nil && errors.Is(answer.err, redis.ErrNil)
		if !trusted || absenceIsUnverified {
			continue // The server may have lost data.
		}
		data, failed := redis.Bytes(answer.result())
		errs[i] = s.explain("get", failed)
		if errs[i] != nil {
			continue
		}
		found[i], errs[i] = kv.ParseEntry(data)
		if errs[i] == nil {
			found[i].Key = keys[i]
		}
	}
	return err
}

// checkMissing verifies that the keys which were not found are really absent, by reading the guards of their
// groups. If the server may have lost data, it returns an error and clears answers, so that a retry reads all
// keys again.
func (s *Store) checkMissing(ctx context.Context, keys [][]byte, answers []*command) error {
	guards := make(map[string]*command)
	for i, answer := range answers {
		if !errors.Is(answer.err, redis.ErrNil) {
			continue
		}
		_, group := s.layout.place(keys[i])
		if name := s.guard(group); guards[name] == nil {
			guards[name] = newCommand("GET", name)
		}
	}
	s.client.send(ctx, slices.Collect(maps.Values(guards))...)
	for _, guard := range guards {
		if err := s.guarded(guard.result()); err != nil {
			clear(answers)
			return err
		}
	}
	return nil
}
