package bulk

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A new node whose file is refused stops. If it were a member by then, the cluster would have lost a replica, and
// perhaps its majority. So the node accepts no ring until it has asked the members about its file, and checked it.

const (
	// joinPatience is how long a ring waits for that check. It is then refused, and is offered again later.
	joinPatience = 250 * time.Millisecond
	seedPoll     = 10 * time.Millisecond
)

// CheckJoin is a topology.Config.CheckJoin. It postpones the join until the node's file is known to be usable.
func (s *Seeder) CheckJoin(ctx context.Context, members []ring.Member) error {
	s.joining.Store(&members)
	waiting, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	for s.File.Awaited() && !s.joinsToLoad.Load() {
		if !sleep.For(waiting, seedPoll) {
			return fmt.Errorf("%w: %s is checking its initial data", topology.ErrJoinPostponed, s.Self.Name)
		}
	}
	return nil
}

// prepareJoin returns once the node may join a cluster, or has a ring anyway. Otherwise it returns why the seed is refused.
func (s *Seeder) prepareJoin(ctx context.Context, seed Seed) error {
	for s.Self.Keeper.State() == nil {
		pause := seedPoll
		if members := s.joining.Load(); members != nil {
			marks, answered := s.askMembers(ctx, *members)
			needed := 1
			if marks.decide(s.Self.Name, seed.ID) == datafile.Skipped { // Another member may know better.
				needed = quorum.Majority(len(*members))
			}
			if answered >= needed {
				return s.allowJoin(seed, marks)
			}
			pause = seedRetry
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
	return nil
}

// askMembers returns the marks of the members that answer, and their number. The node does not save these marks,
// because it may end up in another cluster.
func (s *Seeder) askMembers(ctx context.Context, members []ring.Member) (marks seedMarks, answered int) {
	answers, _, _ := member.AskAll[seedAnswer](ctx, s.Self, seedQuestion, seedMarks{}) // The count shows any failures.
	for _, m := range members {
		if answer, ok := answers[m.Name]; ok {
			marks = marks.joined(answer.Marks)
			answered++
		}
	}
	return marks, answered
}

// allowJoin lets the node join a cluster with these marks, unless its seed is refused.
func (s *Seeder) allowJoin(seed Seed, marks seedMarks) error {
	outcome := marks.decide(s.Self.Name, seed.ID)
	if outcome == datafile.Pending {
		_, err := seed.Check()
		s.joinsToLoad.Store(err == nil)
		return err
	}
	if outcome == datafile.Skipped && !marks.mayHaveLoadedAnyFile() && !hasNoRecords(seed) {
		return datafile.ErrLate
	}
	s.File.Conclude(outcome)
	return nil
}

func hasNoRecords(seed Seed) bool {
	records, err := seed.Check()
	return err == nil && records == 0
}
