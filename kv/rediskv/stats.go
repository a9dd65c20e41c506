package rediskv

import (
	"context"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

// entryBytes is the approximate memory that Redis uses per entry in addition to its key and value. It covers
// the version, flags, content type and hash table overhead.
const entryBytes = 130

// defaultCounting is how long Stats waits for the server.
const defaultCounting = 300 * time.Millisecond

// lastStats caches the most recent result of Stats.
type lastStats struct {
	mu    sync.Mutex // guards stats
	stats kv.Stats
}

// Stats implements [kv.Counter]. It waits at most 300 ms, so that an unresponsive server does not block the
// caller. On failure it returns the previous result, or zero if there is none. Resident is an estimate,
// because Redis does not report memory per namespace.
func (s *Store) Stats(now int64) kv.Stats {
	ctx, cancel := context.WithTimeout(context.Background(), s.counting)
	defer cancel()
	st, err := s.count(ctx, now)
	s.last.mu.Lock()
	defer s.last.mu.Unlock()
	if err == nil {
		s.last.stats = st
	}
	return s.last.stats
}

func (s *Store) count(ctx context.Context, now int64) (kv.Stats, error) {
	var st kv.Stats
	err := s.do(ctx, "count", func(ctx context.Context) error {
		answers, err := s.everyGroup(ctx, func(group int) *command {
			return s.scripts.stats.call(s.layout.statsKeys(group), time.UnixMilli(now).Unix())
		})
		if err != nil {
			return err
		}
		st = kv.Stats{}
		for _, answer := range answers {
			sums, err := redis.Int64s(answer.result())
			if err != nil {
				return err
			}
			st.Entries += sums[0]
			st.Keys += sums[1]
			st.Bytes += sums[2]
		}
		return nil
	})
	st.Resident = st.Bytes + st.Entries*entryBytes
	return st, err
}

// everyGroup builds one command per group with ask, and sends them together. It returns the commands with
// their replies, or an error if any of them failed.
func (s *Store) everyGroup(ctx context.Context, ask func(group int) *command) ([]*command, error) {
	answers := make([]*command, len(s.layout.groups))
	for group := range answers {
		answers[group] = ask(group)
	}
	s.client.send(ctx, answers...)
	for _, answer := range answers {
		if answer.err != nil {
			return nil, answer.err
		}
	}
	return answers, nil
}
