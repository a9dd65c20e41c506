package bulk

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// seedGossip is how often a node of an open cluster compares its marks with those of one other member.
const seedGossip = 30 * time.Second

// seedQuestion exchanges the marks of two nodes.
const seedQuestion peer.Question[seedMarks, seedAnswer] = "seeds"

type seedAnswer struct {
	Marks seedMarks `json:"marks"`
	Saved bool      `json:"saved"` // the marks in the question
	// Offer is all that a node without a ring answers, because its marks may be those of another cluster.
	Offer *seedOffer `json:"checked,omitempty"`
}

// Register makes a server answer the other nodes' questions about seeds.
func (s *Seeder) Register(answers peer.Answers) {
	seedQuestion.Register(answers, s.answer)
}

func (s *Seeder) answer(ctx context.Context, in seedMarks) (seedAnswer, error) {
	if s.Self.Keeper.State() == nil {
		return seedAnswer{Offer: s.offer.Load()}, nil
	}
	saved := s.Stalled() == nil && s.Log.merge(ctx, in) == nil
	return seedAnswer{Marks: s.Log.snapshot(), Saved: saved}, nil
}

// share exchanges marks with all nodes that are up. It reports whether a majority of the members has saved those that
// this node had before the call.
func (s *Seeder) share(ctx context.Context) (reachedMajority bool, err error) {
	answers, _, _ := member.AskAll(ctx, s.Self, seedQuestion, s.Log.snapshot()) // The count shows any failures.
	for _, answer := range answers {
		if err := s.Log.merge(ctx, answer.Marks); err != nil {
			return false, err
		}
	}
	members := member.Names(s.Self.Keeper.State())
	reached := 0
	for _, name := range members {
		if answers[name].Saved || name == s.Self.Name {
			reached++
		}
	}
	return reached >= quorum.Majority(len(members)), nil
}

// record saves marks on this node and on a majority of the members.
func (s *Seeder) record(ctx context.Context, marks seedMarks) error {
	if err := s.Log.merge(ctx, marks); err != nil {
		return err
	}
	return retrySeed(ctx, func() (bool, error) { return s.share(ctx) })
}

// awaitOpening returns once the cluster is open. It opens the cluster if all turns have ended.
func (s *Seeder) awaitOpening(ctx context.Context) error {
	return retrySeed(ctx, func() (bool, error) {
		marks := s.Log.snapshot()
		switch {
		case !marks.isClosed():
			return true, nil
		case len(marks.turnsLeft()) > 0:
			return false, s.Log.merge(ctx, s.exchangeMarks(ctx))
		}
		if err := s.record(ctx, marks); err != nil {
			return false, err
		}
		return true, s.record(ctx, seedMarks{loadingKey: {Done: true}})
	})
}

// Run fetches the cluster's marks when this node starts, and then keeps them up to date
// until ctx ends. A later exchange makes up for one that fails.
func (s *Seeder) Run(ctx context.Context) error {
	if _, err := s.Self.Keeper.Wait(ctx, func(state *topology.State) bool { return state.Confirmed }); err == nil {
		_, _ = s.share(ctx)
		_ = s.awaitOpening(ctx)
	}
	if !sleep.For(ctx, seedGossip) {
		return nil
	}
	var unsaved seedMarks
	spec := task.Spec{Name: "saving the list of loaded files", Impact: task.Warns}
	task.New(ctx, nil, spec).Run(task.Schedule{Pause: seedGossip}, func(ctx context.Context) error {
		if len(unsaved) == 0 {
			unsaved = s.exchangeMarks(ctx)
		}
		if err := s.Log.merge(ctx, unsaved); err != nil {
			return err
		}
		unsaved = nil
		return s.awaitOpening(ctx)
	})
	return nil
}

// exchangeMarks returns the marks of a random member, or nil if that is this node or does not answer.
func (s *Seeder) exchangeMarks(ctx context.Context) seedMarks {
	members := s.Self.Keeper.State().Ring.Members()
	name := members[rand.N(len(members))].Name
	if name == s.Self.Name {
		return nil
	}
	answer, err := seedQuestion.AskNode(ctx, s.Self.Peers, name, s.Log.snapshot())
	if err != nil {
		return nil
	}
	return answer.Marks
}
