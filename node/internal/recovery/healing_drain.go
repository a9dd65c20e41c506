package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/node/internal/healplan"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// drainQuestion returns once the operations that the node was coordinating have ended.
	drainQuestion peer.Question[struct{}, drainAnswer] = "drain"
	// repairedQuestion tells a node that the sender's partitions can be compared again.
	repairedQuestion peer.Question[struct{}, struct{}] = "repaired"
	// drainTimeout is longer than an operation may take.
	drainTimeout = 30 * time.Second
)

type drainAnswer struct {
	// Closed lists the node's own damaged partitions in ascending order.
	Closed []int `json:"closed,omitempty"`
}

func (h *Healer) answerDrain(ctx context.Context, _ struct{}) (drainAnswer, error) {
	if err := h.Self.Keeper.AwaitRequests(ctx); err != nil {
		return drainAnswer{}, fmt.Errorf("%w: %w", peer.ErrUnavailable, err)
	}
	return drainAnswer{Closed: h.gate().Closed()}, nil
}

// Register makes a server answer the healers of other nodes. Every node does, whatever its store.
func (h *Healer) Register(answers peer.Answers) {
	drainQuestion.Register(answers, h.answerDrain)
	repairedQuestion.Register(answers, func(context.Context, struct{}) (struct{}, error) {
		h.Upkeep.Wake()
		return struct{}{}, nil
	})
}

// otherReplicas returns the other members that hold any of the partitions under a live ring, each once.
func (h *Healer) otherReplicas(s *topology.State, partitions []int) (members []*ring.Member) {
	for _, p := range partitions {
		for _, m := range healplan.Of(s, h.Self.ID, p).Others {
			if !slices.ContainsFunc(members, func(known *ring.Member) bool { return known.Storage == m.Storage }) {
				members = append(members, m)
			}
		}
	}
	return members
}

// drain is step 1. It fills a.answers, and returns the errors of the members that are missing there. Removed members
// come last, because status shows only the first error, and the repair may not need them.
func (a *attempt) drain(ctx context.Context, partitions []int) error {
	a.noteAbsent(a.s, partitions)
	members := append([]*ring.Member{a.s.Member(a.Self.ID)}, a.otherReplicas(a.s, partitions)...)
	opts := ask.Options[*ring.Member]{Timeout: timelimit.Of(drainTimeout)}
	replies := ask.All(ctx, members, opts, func(ctx context.Context, m *ring.Member) (drainAnswer, error) {
		return member.Ask(ctx, a.Self, m, drainQuestion, a.answerDrain, struct{}{})
	})
	a.answers = map[uint64]drainAnswer{}
	var errs, removedErrs []error
	for _, r := range replies {
		switch {
		case r.Err == nil:
			a.answers[r.Member.Storage] = r.Answer
		case a.s.Forgotten(r.Member.Storage):
			removedErrs = append(removedErrs, r.Err)
		default:
			errs = append(errs, r.Err)
		}
	}
	return errors.Join(slices.Concat(errs, removedErrs)...)
}

// announceRepair makes all nodes repeat the round of anti-entropy that the damage may have failed.
func (h *Healer) announceRepair(ctx context.Context) {
	h.Upkeep.Wake()
	_, _, _ = member.AskAll(ctx, h.Self, repairedQuestion, struct{}{}) // Their next round is due within a minute.
}

func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
