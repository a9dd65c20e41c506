package rediskv

import (
	"context"
	"fmt"

	"github.com/gomodule/redigo/redis"
)

// takeMarks creates or increments each group's renewal counter (its mark) when a store opens on a Cluster.
// used tells whether the namespace already existed. If so, a missing mark means that a Cluster node has lost
// entries. takeMarks then first deletes the metadata, which may have survived on another node but is valid
// only together with all entries.
func (s *Store) takeMarks(ctx context.Context, used bool) error {
	if !s.target.cluster() {
		return nil // A standalone server loses all keys together, so the namespace's counter is enough.
	}
	s.lease.marks = make([]int64, len(s.layout.groups))
	if used {
		lost, err := s.incrementMarks(ctx, 1)
		if err != nil {
			return err
		}
		if lost > 0 {
			s.log.Error("redis has lost some entries of this node, for example because a shard restarted without persistence; "+
				"the node gets a new storage identity",
				"redis", s.target.String(), "lost", lost, "of", len(s.layout.groups))
			if _, err := s.client.do(ctx, "DEL", s.layout.root+"meta"); err != nil {
				return err
			}
		}
	}
	_, err := s.incrementMarks(ctx, 0)
	return err
}

// checkMarks increments each group's renewal counter in a Cluster. It returns a *lossError if any of them is
// missing or has decreased.
func (s *Store) checkMarks(ctx context.Context) error {
	if !s.target.cluster() {
		return nil
	}
	lost, err := s.incrementMarks(ctx, 1)
	if err == nil && lost > 0 {
		err = &lossError{fmt.Sprintf("some entries of this node (%d groups of %d) are missing or rolled back, "+
			"for example after a failover or the restart of a shard", lost, len(s.layout.groups))}
	}
	return err
}

// incrementMarks increments each group's renewal counter. It skips counters that are below least or below
// their last known value, and returns how many it skipped.
func (s *Store) incrementMarks(ctx context.Context, least int64) (lost int, err error) {
	l := &s.lease
	answers, err := s.everyGroup(ctx, func(group int) *command {
		return s.scripts.mark.call([]string{s.layout.groups[group] + "mark"}, max(least, l.marks[group]))
	})
	if err != nil {
		return 0, err
	}
	for group, answer := range answers {
		n, err := redis.Int64(answer.result())
		switch {
		case err != nil:
			return 0, err
		case n == 0:
			lost++
		default:
			l.marks[group] = n
		}
	}
	return lost, nil
}
