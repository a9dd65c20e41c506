package bulk

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A new node whose file is refused stops. If it were a member by then, the cluster would have lost a replica, and
// perhaps its majority. So the node accepts no ring until it has asked the members about its file, and checked it.
// It also creates no cluster once its check has failed.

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
			return fmt.Errorf("%w: %s is checking its initial data", topology.ErrPostponed, s.Self.Name)
		}
	}
	return nil
}

// CheckCreate is a topology.Config.CheckCreate. It does not wait for the check, so that a slow file delays no other node.
func (s *Seeder) CheckCreate() error {
	s.wouldCreate.Store(true)
	if s.isUnloadable.Load() {
		return topology.ErrPostponed
	}
	return nil
}

// prepareJoin returns once the node may join a cluster, or has a ring anyway. Otherwise it returns why the seed is refused.
func (s *Seeder) prepareJoin(ctx context.Context, seed Seed) error {
	s.isUnloadable.Store(false)
	for s.Self.Keeper.State() == nil {
		pause := seedPoll
		if members := s.joining.Load(); members != nil {
			if answers := s.askMembers(ctx, *members); answers.areEnough(s.Self.Name, seed.ID) {
				return s.allowJoin(seed, answers)
			}
			pause = seedRetry
		} else if err := s.checkForNewCluster(seed); err != nil {
			return err
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
	return nil
}

// checkForNewCluster returns the error of the seed's check if the node is about to be part of a new cluster. A node that is
// alone may still be called by one that has loaded the file with an earlier release, and so does not need it to pass.
func (s *Seeder) checkForNewCluster(seed Seed) error {
	hasCluster := func(n membership.Node) bool { return n.Cluster != "" }
	if !s.Self.Pool.Joined() || slices.ContainsFunc(s.Self.Pool.View().Nodes(), hasCluster) {
		return nil
	}
	_, err := seed.Check()
	s.isUnloadable.Store(err != nil)
	nodes := s.Self.Pool.View().Nodes() // The check may have taken long.
	isInNewGroup := len(nodes) > 1 && !slices.ContainsFunc(nodes, hasCluster)
	if isInNewGroup || s.wouldCreate.Load() {
		return err
	}
	return nil
}

// memberAnswers is what the members of a cluster tell a node that is joining it.
type memberAnswers struct {
	members, answered int
	marks             seedMarks
	isUsed            bool // A member has entries, or may have had some.
	isFounder         bool // The node has waited with a member for the cluster to be created.
}

// askMembers asks for the members' marks. The node does not save them, because it may end up in another cluster.
func (s *Seeder) askMembers(ctx context.Context, members []ring.Member) memberAnswers {
	answers, _, _ := member.AskAll(ctx, s.Self, seedQuestion, seedMarks{}) // The count shows any failures.
	all := memberAnswers{members: len(members)}
	for _, m := range members {
		if founders := s.founders.Load(); founders != nil && m.Name != s.Self.Name && slices.Contains(*founders, m.Name) {
			all.isFounder = true
		}
		if answer, ok := answers[m.Name]; ok {
			all.answered++
			all.marks = all.marks.joined(answer.Marks)
			all.isUsed = all.isUsed || !answer.Unused
		}
	}
	return all
}

// decide is seedMarks.decide for a new node. Its file is too late if clients have used the cluster without any, because it
// would be mixed with their keys.
func (a memberAnswers) decide(node, file string) datafile.Outcome {
	outcome := a.marks.decide(node, file)
	expectsData := !a.isUsed || a.isFounder || a.marks.unfinished() != 0
	if outcome == datafile.Pending && !expectsData {
		return datafile.Skipped
	}
	return outcome
}

// areEnough reports whether no other member could change the decision. Marks are saved on a majority.
func (a memberAnswers) areEnough(node, file string) bool {
	if a.decide(node, file) == datafile.Skipped {
		return a.answered >= quorum.Majority(a.members)
	}
	return a.answered > 0
}

// allowJoin lets the node join, unless its seed is refused.
func (s *Seeder) allowJoin(seed Seed, answers memberAnswers) error {
	outcome := answers.decide(s.Self.Name, seed.ID)
	if outcome == datafile.Pending {
		_, err := seed.Check()
		s.joinsToLoad.Store(err == nil)
		return err
	}
	if outcome == datafile.Skipped && !answers.marks.mayHaveLoadedAnyFile() && !hasNoRecords(seed) {
		return datafile.ErrLate
	}
	s.File.Conclude(outcome)
	return nil
}

func hasNoRecords(seed Seed) bool {
	records, err := seed.Check()
	return err == nil && records == 0
}
