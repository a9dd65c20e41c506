package rediskv

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

// getWindow is how many keys are asked for at once.
const getWindow = 512

// GetBatch implements [kv.BatchGetter]. It asks for so many keys at a time, and
// once some of those got no answer, not for the rest: they have that error as
// well, also where another node of a Cluster would know them.
func (s *Store) GetBatch(ctx context.Context, keys [][]byte, found []kv.Entry, errs []error) {
	for len(keys) > 0 {
		n := min(len(keys), getWindow)
		err := s.getWindow(ctx, keys[:n], found[:n], errs[:n])
		keys, found, errs = keys[n:], found[n:], errs[n:]
		if err != nil {
			for i := range keys {
				found[i], errs[i] = kv.Entry{}, err
			}
			return
		}
	}
}

// getWindow asks for all keys at once, and again for those that are worth it.
// It returns the error of those that it got no answer for.
func (s *Store) getWindow(ctx context.Context, keys [][]byte, found []kv.Entry, errs []error) error {
	answers := make([]*command, len(keys))
	err := s.do(ctx, "get", func(ctx context.Context) error {
		var open []*command
		for i, key := range keys {
			if answers[i] == nil || passes(answers[i].err) {
				partition, _ := s.layout.place(key)
				answers[i] = newCommand("HGET", s.layout.hash(partition), key)
				open = append(open, answers[i])
			}
		}
		s.client.send(ctx, open...)
		for _, answer := range answers {
			if err := answer.err; passes(err) {
				return err
			}
		}
		return s.checkMissing(ctx, keys, answers)
	})
	believed := err == nil || s.lease.sure()
	for i, answer := range answers {
		found[i], errs[i] = kv.Entry{}, err
		if answer == nil || !believed || err != nil && errors.Is(answer.err, redis.ErrNil) {
			continue // never asked, or what it says may be for what was lost
		}
		data, failed := redis.Bytes(answer.result())
		if errs[i] = s.explain("get", failed); errs[i] != nil {
			continue
		}
		if found[i], errs[i] = kv.ParseEntry(data); errs[i] == nil {
			found[i].Key = keys[i]
		}
	}
	return err
}

// checkMissing returns an error where any of keys that were not found may be
// lost. Then all are to be asked for again.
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
