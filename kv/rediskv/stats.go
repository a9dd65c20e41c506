package rediskv

import (
	"context"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

// entryBytes is about what Redis takes for an entry beside its key and value:
// version, flags and content type, and what the hash needs.
const entryBytes = 130

// defaultCounting is how long Stats waits for the server.
const defaultCounting = 300 * time.Millisecond

// lastStats is what Stats answered last.
type lastStats struct {
	mu    sync.Mutex // guards stats
	stats kv.Stats
}

// Stats implements [kv.Counter]. It gives the server 300 ms; where that does not
// answer in time, it returns what it did last, or zero where it never did, for
// whoever asks for counts must not hang where the server does. Resident is an estimate, for the server does not tell what
// a namespace takes of its memory.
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
			return s.scripts.stats.call(s.layout.books(group), time.UnixMilli(now).Unix())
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

// everyGroup asks of every group at once. It returns all answers, or an error.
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
