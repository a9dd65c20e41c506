package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	stragglerPatience = 100 * time.Millisecond // of Broadcast, once it has its quorums
	overdueAfter      = time.Second            // how long after the quorums a straggler becomes overdue
	askTimeout        = 2 * time.Second        // of AskAll
)

// Ask sends a request to one member. If that is this node, it calls serve instead, which then shares the memory of the
// request and the reply with the caller.
func Ask[In, Out any](
	ctx context.Context, me *Self, m *ring.Member, question peer.Question[In, Out], serve func(context.Context, In) (Out, error), in In,
) (out Out, err error) {
	if m.Storage == me.ID {
		out, err = serve(ctx, in)
	} else {
		out, err = question.AskMember(ctx, me.Peers, m, in)
	}
	if errors.Is(err, peer.ErrStale) {
		err = &Refused{By: m.Name, Err: err}
	}
	return out, err
}

// Broadcaster sends a question to all members.
type Broadcaster[In, Out any] struct {
	Question peer.Question[In, Out]
	// Serve answers for this node; see [Ask].
	Serve func(context.Context, In) (Out, error)
	// NeedsStragglers says that the caller can fail without the answers that Broadcast stops waiting for.
	NeedsStragglers bool
}

// reply is a member's answer to a broadcast.
type reply[Out any] struct {
	from uint64 // the storage ID
	out  Out
	err  error
}

// Broadcast asks all members and returns their answers by storage ID. It fails unless enough accepts
// the answers. Calls to slow members continue in the background until ctx's deadline.
func (b Broadcaster[In, Out]) Broadcast(
	ctx context.Context, me *Self, s *topology.State, in In, enough func(map[uint64]Out) bool,
) (map[uint64]Out, error) {
	members := Active(s)
	replies := make(chan reply[Out], len(members))
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(me.Timeout)
	}
	awaited := map[uint64]bool{} // These members are worth a moment even if there are enough answers.
	for _, m := range members {
		if b.awaits(me, &m) {
			awaited[m.Storage] = true
		}
		me.Background.Go(func() {
			ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
			defer cancel()
			out, err := Ask(ctx, me, &m, b.Question, b.Serve, in)
			replies <- reply[Out]{m.Storage, out, err}
		})
	}
	answers := map[uint64]Out{}
	var faults []string // as text, because one member's ErrNotSent says nothing about the others
	var grace <-chan time.Time
	unanswered := slices.Clone(members)
	for range members {
		select {
		case r := <-replies:
			switch {
			case errors.Is(r.err, peer.ErrStale), errors.Is(r.err, kv.ErrNoScan):
				return nil, r.err
			case r.err != nil:
				faults = append(faults, r.err.Error())
			default:
				answers[r.from] = r.out
				if grace == nil && enough(answers) {
					grace = time.After(b.patience())
				}
			}
			delete(awaited, r.from)
			unanswered = withoutMember(unanswered, r.from)
			if grace != nil && len(awaited) == 0 {
				b.watchStragglers(me, unanswered, replies)
				return answers, nil
			}
		case <-grace:
			b.watchStragglers(me, unanswered, replies)
			return answers, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, fmt.Errorf("%w: some partitions have no quorum: %s", peer.ErrUnavailable, strings.Join(faults, "; "))
}

// awaits reports whether a member is worth a moment even if there are enough answers.
func (b Broadcaster[In, Out]) awaits(me *Self, m *ring.Member) bool {
	if b.NeedsStragglers {
		return !me.Slow(m)
	}
	return me.Ranker.Rank(m, ranking.ForCount) == ranking.Healthy
}

// watchStragglers waits in the background for the remaining replies, and marks the members that stay silent as overdue.
func (b Broadcaster[In, Out]) watchStragglers(me *Self, stragglers []ring.Member, replies <-chan reply[Out]) {
	if b.NeedsStragglers || len(stragglers) == 0 {
		return
	}
	me.Background.Go(func() {
		overdue := time.After(timelimit.Of(overdueAfter))
		for len(stragglers) > 0 {
			select {
			case r := <-replies:
				stragglers = withoutMember(stragglers, r.from)
			case <-overdue:
				for i := range stragglers {
					me.Ranker.NoteOverdue(&stragglers[i])
				}
				return
			}
		}
	})
}

func withoutMember(members []ring.Member, storage uint64) []ring.Member {
	return slices.DeleteFunc(members, func(m ring.Member) bool { return m.Storage == storage })
}

func (b Broadcaster[In, Out]) patience() time.Duration {
	if b.NeedsStragglers {
		return timelimit.Of(stragglerPatience)
	}
	return stragglerPatience
}

// EveryQuorum reports whether the members that answered form a read quorum of every partition, and
// with write also a write quorum.
func EveryQuorum[Out any](s *topology.State, answers map[uint64]Out, write bool) bool {
	return EveryQuorumOf(s, write, func(storage uint64, _ int) bool {
		_, answered := answers[storage]
		return answered
	})
}

// EveryQuorumOf is EveryQuorum for members that may have answered for only some of their partitions.
func EveryQuorumOf(s *topology.State, write bool, covers func(storage uint64, partition int) bool) bool {
	for p := range s.Ring.Partitions() {
		plan, err := topology.ReplicasOf(s, p, 0, 0)
		var answered quorum.Mask
		for at, m := range plan.Members {
			if covers(m.Storage, p) {
				answered = answered.With(at)
			}
		}
		if err != nil || (answered&plan.Read.Of).Count() < plan.Read.Need {
			return false
		}
		if write && !plan.Write.Reached(answered) {
			return false
		}
	}
	return true
}

// AskAll asks all other nodes that are up in parallel. It returns their answers by name, the
// nodes that rejected the question, and the error of an unreachable node.
func AskAll[In, Out any](
	ctx context.Context, me *Self, question peer.Question[In, Out], in In,
) (answers map[string]Out, rejected []string, err error) {
	opts := ask.Options[membership.Node]{
		Timeout: timelimit.Of(askTimeout),
		Filter:  func(seen membership.Node) bool { return seen.Name != me.Name && seen.Status != membership.Down },
	}
	type outcome struct {
		answer   Out
		rejected bool
	}
	replies := ask.All(ctx, me.Pool.View().Nodes(), opts, func(ctx context.Context, seen membership.Node) (outcome, error) {
		answer, failed := question.AskNode(ctx, me.Peers, seen.Name, in)
		switch {
		case failed == nil:
			return outcome{answer: answer}, nil
		case ctx.Err() != nil, errors.Is(failed, peer.ErrUnavailable), errors.Is(failed, peer.ErrForeign), errors.Is(failed, peer.ErrOverloaded):
			return outcome{}, failed
		default:
			return outcome{rejected: true}, nil
		}
	})
	answers = map[string]Out{}
	for _, r := range replies {
		switch {
		case r.Err != nil:
			err = r.Err
		case r.Answer.rejected:
			rejected = append(rejected, r.Member.Name)
		default:
			answers[r.Member.Name] = r.Answer.answer
		}
	}
	return answers, rejected, err
}
