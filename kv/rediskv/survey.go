package rediskv

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gomodule/redigo/redis"
)

// Occupied implements [kv.Surveyor], in one exchange with the server.
func (s *Store) Occupied(ctx context.Context, partitions []int) ([]int, error) {
	for _, p := range partitions {
		if p < 0 || p >= s.layout.partitions {
			return nil, fmt.Errorf("survey: no partition %d among %d", p, s.layout.partitions)
		}
	}
	var occupied []int
	err := s.do(ctx, "survey", func(ctx context.Context) (err error) {
		occupied, err = s.survey(ctx, partitions)
		return err
	})
	return occupied, err
}

// survey returns the partitions whose hashes exist. It reads their groups' guard keys afterward, because an
// intact guard shows that a missing hash is really empty and was not lost.
func (s *Store) survey(ctx context.Context, partitions []int) ([]int, error) {
	hashes := make([]*command, len(partitions))
	for i, p := range partitions {
		hashes[i] = newCommand("EXISTS", s.layout.hash(p))
	}
	guards := make(map[string]*command)
	for _, p := range partitions {
		if name := s.guard(p % len(s.layout.groups)); guards[name] == nil {
			guards[name] = newCommand("GET", name)
		}
	}
	s.client.send(ctx, slices.AppendSeq(hashes, maps.Values(guards))...)
	for _, guard := range guards {
		if err := s.guarded(guard.result()); err != nil {
			return nil, err
		}
	}
	occupied := make([]int, 0, len(partitions))
	for i, hash := range hashes {
		n, err := redis.Int(hash.result())
		if err != nil {
			return nil, err
		}
		if n > 0 {
			occupied = append(occupied, partitions[i])
		}
	}
	return occupied, nil
}
