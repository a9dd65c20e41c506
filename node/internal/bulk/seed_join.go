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
// perhaps its majority. So the node accepts no ring until it has asked the members about its file.

// joinPatience is how long a ring waits for that. It is then refused, and is offered again later.
const joinPatience = 250 * time.Millisecond

// CheckJoin is a topology.Config.CheckJoin. It postpones the join until the node's file is known to be usable.
func (s *Seeder) CheckJoin(ctx context.Context, members []ring.Member) error {
	s.joining.Store(&members)
	waiting, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	for s.File.Awaited() && !s.mayJoin.Load() {
		if !sleep.For(waiting, seedPoll) {
			return fmt.Errorf("%w: %s is checking its initial data", topology.ErrPostponed, s.Self.Name)
		}
	}
	return nil
}

// awaitRing returns once the node has a ring. Otherwise it returns why the seed is refused.
func (s *Seeder) awaitRing(ctx context.Context, seed Seed) (err error) {
	for s.Self.Keeper.State() == nil {
		pause := seedPoll
		switch members := s.joining.Load(); {
		case members == nil:
			err = s.checkForNewCluster(seed)
		case !s.mayJoin.Load():
			var isAccepted bool
			isAccepted, err = s.checkWithMembers(ctx, seed, *members)
			s.mayJoin.Store(isAccepted)
			if !isAccepted {
				pause = seedRetry
			}
		}
		if err != nil {
			return err
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
	return nil
}

// checkWithMembers reports whether the node may join a cluster with its seed. It returns false without an error
// while too few members answer. The node does not save their marks, because it may end up in another cluster.
func (s *Seeder) checkWithMembers(ctx context.Context, seed Seed, members []ring.Member) (bool, error) {
	answers, _, _ := member.AskAll(ctx, s.Self, seedQuestion, seedMarks{}) // The count shows any failures.
	var marks seedMarks
	answered := 0
	for _, m := range members {
		if answer, ok := answers[m.Name]; ok {
			answered++
			marks = marks.joined(answer.Marks)
		}
	}
	if _, hasTurn := marks.turnOf(s.Self.Name); hasTurn {
		_, err := seed.Check()
		return err == nil, err
	}
	if marks.mayKnow(seed.ID) || seed.hasNoRecords() {
		return true, nil
	}
	if answered < quorum.Majority(len(members)) { // Marks are saved on a majority.
		return false, nil
	}
	return false, datafile.ErrLate
}
