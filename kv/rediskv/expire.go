package rediskv

import (
	"context"
	"sync"

	"github.com/gomodule/redigo/redis"
)

// sweepEntries is the maximum number of entries that one script call turns into tombstones.
const sweepEntries = 256

// sweeper holds the group at which the next call to Expire resumes.
type sweeper struct {
	mu    sync.Mutex // serializes Expire, guards group
	group int
}

// Expire implements [kv.Expirer]. It examines only expired entries, which it finds in each group's expiry
// index. One call makes at most one pass over the groups.
func (s *Store) Expire(ctx context.Context, now int64, budget int) (int, error) {
	s.sweep.mu.Lock()
	defer s.sweep.mu.Unlock()
	due, err := s.due(ctx, now)
	if err != nil {
		return 0, err
	}
	swept := 0
	for range due {
		for due[s.sweep.group] > 0 && budget > 0 {
			n, err := s.sweepSome(ctx, s.sweep.group, now, min(budget, sweepEntries), &swept)
			if err != nil {
				return swept, err
			}
			budget -= n
			due[s.sweep.group] -= int64(n)
			if n == 0 {
				break // The remaining entries were replaced or purged after they were counted.
			}
		}
		if budget <= 0 {
			break
		}
		s.sweep.group = (s.sweep.group + 1) % len(due)
	}
	return swept, nil
}

// due returns how many entries of each group have expired.
func (s *Store) due(ctx context.Context, now int64) ([]int64, error) {
	due := make([]int64, len(s.layout.groups))
	err := s.do(ctx, "expire", func(ctx context.Context) error {
		answers, err := s.everyGroup(ctx, func(group int) *command {
			return newCommand("ZCOUNT", s.layout.groups[group]+"expiry", "-inf", now)
		})
		for group, answer := range answers {
			due[group], _ = answer.reply.(int64)
		}
		return err
	})
	return due, err
}

// sweepSome turns at most limit expired entries of a group into tombstones. It returns the number of entries
// examined, and adds the number of new tombstones to *swept.
func (s *Store) sweepSome(ctx context.Context, group int, now int64, limit int, swept *int) (int, error) {
	var keys []string
	err := s.do(ctx, "expire", func(ctx context.Context) (err error) {
		keys, err = redis.Strings(s.client.do(ctx, "ZRANGEBYSCORE", s.layout.groups[group]+"expiry", "-inf", now, "LIMIT", 0, limit))
		return err
	})
	if err != nil || len(keys) == 0 {
		return 0, err
	}
	names := s.layout.statsKeys(group)
	args := []any{s.guardValue(), now}
	for _, key := range keys {
		partition, _ := s.layout.place([]byte(key))
		names = append(names, s.layout.hash(partition))
		args = append(args, key)
	}
	names = append(names, s.guard(group))
	err = s.do(ctx, "expire", func(ctx context.Context) error {
		n, err := redis.Int(s.client.run(ctx, s.scripts.sweep, names, args...))
		*swept += n
		return err
	})
	return len(keys), err
}
