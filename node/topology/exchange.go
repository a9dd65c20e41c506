package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
)

// The questions that keepers put to each other, see [Keeper.Answers].
const (
	askExchange = "ring-exchange" // Knowledge both ways
	askPrepare  = "ring-prepare"  // the two phases of a vote
	askAccept   = "ring-accept"
	askChange   = "ring-change" // to propose a change: a leave, a forget
	askForce    = "ring-force"  // to adopt a record that nobody voted on
)

const (
	// askTimeout bounds an exchange. It need not wait for a slow store, because a repeated
	// exchange finds the state already saved.
	askTimeout = 2 * time.Second
	// voteTimeout includes the time to save the vote, because each attempt needs a new one.
	voteTimeout = askTimeout + saveTimeout
	// changeTimeout includes both phases of the vote, and the proposer's saves of its promise,
	// its vote and the result.
	changeTimeout = 2*voteTimeout + 3*saveTimeout
	// forceTimeout includes the time to empty incoming partitions.
	forceTimeout = 10 * time.Second
)

// timeoutOf returns how long to wait for the answer to a question.
func timeoutOf(question string) time.Duration {
	switch question {
	case askPrepare, askAccept:
		return voteTimeout
	case askChange, askRemoval:
		return changeTimeout
	case askForce:
		return forceTimeout
	default:
		return askTimeout
	}
}

// knowledge returns what this keeper knows.
func (k *Keeper) knowledge() Knowledge {
	out := Knowledge{
		Storage: k.cfg.Storage, Cache: k.cfg.Cache, Held: k.Leftovers() == HoldLeftovers,
		Clock: k.clock.Last(), compact: k.compacts(),
	}
	if s := k.State(); s != nil {
		h := s.hardState
		out.Records, out.digest, out.Accepted, out.Progress = h.Records, s.digest, digest(h.Vote.Record), h.Progress
		out.Merging = h.Merge
	}
	return out
}

// learn takes over what another keeper knows.
func (k *Keeper) learn(ctx context.Context, in *Knowledge) error {
	if in.Lacks {
		return errLacks
	}
	if err := k.checkJoin(ctx, in); err != nil {
		return err
	}
	k.clock.Observe(in.Clock)
	if err := k.update(ctx, func(h *hardState) error { return h.merge(in) }); err != nil {
		return err
	}
	k.heard.Store(in.Storage, in.version())
	return nil
}

// Answers returns the functions that answer other keepers, by the name of the question.
// Questions and answers are JSON.
func (k *Keeper) Answers() map[string]func(context.Context, json.RawMessage) (any, error) {
	return map[string]func(context.Context, json.RawMessage) (any, error){
		askExchange: answer(k.exits.answerExchange),
		askPrepare:  answer(k.answerPrepare),
		askAccept:   answer(k.answerAccept),
		askChange:   answer(k.answerChange),
		askRejected: answer(k.answerRejected),
		askForce:    answer(k.answerExchange),
		askExitVote: answer(k.exits.answerVote),
		askRemoval:  answer(k.exits.answerRemoval),
	}
}

// answer makes an answer of a function that takes a decoded question.
func answer[In, Out any](do func(context.Context, *In) (Out, error)) func(context.Context, json.RawMessage) (any, error) {
	return func(ctx context.Context, raw json.RawMessage) (any, error) {
		in := new(In)
		if err := json.Unmarshal(raw, in); err != nil {
			return nil, fmt.Errorf("decode a topology request: %w", err)
		}
		return do(ctx, in)
	}
}

func (k *Keeper) answerExchange(ctx context.Context, in *Knowledge) (Knowledge, error) {
	err := k.learn(ctx, in)
	if errors.Is(err, errLacks) {
		return k.lacks(), nil
	}
	if err != nil {
		return Knowledge{}, err
	}
	return k.reply(in), nil
}

// lacks returns the answer to a node that has named records which are not known here.
func (k *Keeper) lacks() Knowledge {
	out := k.knowledge().named()
	out.Progress, out.Runs, out.Lacks = nil, nil, true
	return out
}

// reply returns what this keeper knows, for a node that has told what it knows.
func (k *Keeper) reply(in *Knowledge) Knowledge {
	out := k.knowledge()
	if out.version() != in.version() {
		return out.beyond(in)
	}
	if in.Brief {
		out = out.between(out.Storage, in.Storage)
	}
	return out.named()
}

// Refresh tells a node what is known here of the ring, and learns what it knows. If that
// brings partitions here, Refresh waits for the users of older states under which this node
// held them. So a user of an older state has to release it first.
func (k *Keeper) Refresh(ctx context.Context, node string) error {
	_, err := k.exchange(ctx, node, k.knowledge().named())
	return err
}

// exchange tells a node something, with records named if it probably has them, and returns what
// the node knows.
func (k *Keeper) exchange(ctx context.Context, node string, in Knowledge) (Knowledge, error) {
	var out Knowledge
	err := k.ask(ctx, node, askExchange, in, &out)
	if err == nil && out.Lacks {
		in, out = k.knowledge().beyond(&out), Knowledge{}
		err = k.ask(ctx, node, askExchange, in, &out)
	}
	if err == nil {
		err = k.learn(ctx, &out)
	}
	if err != nil {
		return out, fmt.Errorf("%s with %s: %w", askExchange, node, err)
	}
	return out, nil
}

// ask asks a node a question.
func (k *Keeper) ask(ctx context.Context, node, question string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, timeoutOf(question))
	defer cancel()
	return k.asker.Ask(ctx, node, question, in, out)
}

// each runs call for all members in parallel, and returns the errors in the order of members.
func each[M any](ctx context.Context, members []M, call func(context.Context, M) error) []error {
	replies := ask.All(ctx, members, ask.Options[M]{}, func(ctx context.Context, m M) (struct{}, error) {
		return struct{}{}, call(ctx, m)
	})
	errs := make([]error, len(replies))
	for i, r := range replies {
		errs[i] = r.Err
	}
	return errs
}
