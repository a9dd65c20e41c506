package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// errOvertaken is returned if another record was decided, or may be.
var errOvertaken = errors.New("a concurrent topology change was committed first")

// voteQuestion is what an acceptor is asked. It names what the proposer knows, so that
// both vote on the same version.
type voteQuestion struct {
	Knowledge
	Version uint64       `json:"version"`
	Ballot  Ballot       `json:"ballot"`
	Record  *ring.Record `json:"record,omitempty"` // to be accepted
	Delta   *delta       `json:"delta,omitempty"`  // instead of Record
	// WantsDelta asks for an accepted record as voteAnswer.Delta.
	WantsDelta bool `json:"wantsDelta,omitempty"`
}

// voteAnswer is the answer. An acceptor that knows the version does not vote, and has its
// record in Knowledge.
type voteAnswer struct {
	Knowledge
	Vote  vote   `json:"vote"`
	Delta *delta `json:"delta,omitempty"` // instead of Vote.Record
}

// propose has the record that follows the newest version decided. The error is errOvertaken
// if another record is decided, or may be, and ErrTooFew if a majority of the members does
// not answer.
func (k *Keeper) propose(ctx context.Context, s *State, record ring.Record) error {
	if err := k.proposing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer k.proposing.Release(1)
	if err := k.exits.checkProposal(ctx, &record); err != nil {
		return err
	}
	p, err := k.beginVote(ctx, s, &record)
	if err != nil {
		return err
	}
	k.gather(ctx, askPrepare, p, p.onPromise, p.mayAccept)
	if !p.mayAccept() {
		return k.undecided(p)
	}
	var own vote
	err = k.update(ctx, func(h *hardState) error {
		own = h.accept(p.version, p.ballot, p.record)
		return nil
	})
	if err != nil {
		return err
	}
	p.onAccept(k.cfg.Storage, own)
	k.gather(ctx, askAccept, p, p.onAccept, p.decided)
	if !p.decided() {
		return k.undecided(p)
	}
	k.introduce(ctx, p)
	err = k.update(ctx, func(h *hardState) error {
		if h.hi() != p.base.Version {
			return nil // others have learned it, and told us
		}
		return h.merge(&Knowledge{Records: append(slices.Clone(h.Records), *p.record)})
	})
	if err == nil && !sameRecord(p.record, &record) {
		err = errOvertaken
	}
	return err
}

// introduce tells new members of the decided record that takes them in. This node does it
// before it uses the record, because its writes need them then. Who does not answer learns of
// it later, as all nodes do.
func (k *Keeper) introduce(ctx context.Context, p *proposer) {
	told := k.knowledge()
	if told.version() < p.version { // else somebody has told this node already
		told.Records = append(slices.Clone(told.Records), *p.record)
	}
	nodes := k.nodes(k.State(), k.pool.View())
	err := errors.Join(each(ctx, p.record.Members, func(ctx context.Context, m ring.Member) error {
		if ringrules.HasMember(p.base, m.Storage) || !nodes.IsUp(m) {
			return nil
		}
		return k.ask(ctx, m.Name, askExchange, &told, nil)
	})...)
	if ctx.Err() == nil {
		k.complain("cannot send the ring to new members", err)
	}
}

// beginVote makes a ballot, and has this node promise it first. So it never uses one twice,
// also not after a restart.
func (k *Keeper) beginVote(ctx context.Context, s *State, record *ring.Record) (*proposer, error) {
	var p *proposer
	err := k.update(ctx, func(h *hardState) error {
		if h.hi() != s.Version() || record.Version != h.hi()+1 {
			return errOvertaken
		}
		if err := record.Validate(); err != nil {
			return err // once decided, it would be for ever
		}
		if err := h.saveVeto(record); err != nil {
			return err
		}
		p = newProposer(h.newest(), h.ballot(k.met), record)
		own := h.prepare(p.version, p.ballot)
		if !own.OK {
			return fmt.Errorf("only a member of ring %d can propose the next version", h.hi())
		}
		p.onPromise(k.cfg.Storage, own)
		return nil
	})
	return p, err
}

// undecided returns why an attempt has failed.
func (k *Keeper) undecided(p *proposer) error {
	k.met = p.met
	if k.hardState().hi() >= p.version || p.met != (Ballot{}) {
		return errOvertaken
	}
	return fmt.Errorf("%w: a majority of ring %d does not answer", ErrTooFew, p.base.Version)
}

// gather asks all other members at once. It takes their answers until they are enough, or
// until this node learns that the version is decided.
func (k *Keeper) gather(ctx context.Context, question string, p *proposer, take func(uint64, vote), enough func() bool) {
	if enough() {
		return
	}
	in := voteQuestion{Knowledge: k.knowledge(), Version: p.version, Ballot: p.ballot, WantsDelta: true}
	if question == askAccept && in.compact {
		in.Delta = diff(p.base, p.record)
	}
	if question == askAccept && in.Delta == nil {
		in.Record = p.record
	}
	asking, stop := context.WithCancel(ctx)
	defer stop()
	nodes := k.nodes(k.State(), k.pool.View())
	var taking sync.Mutex
	each(asking, p.base.Members, func(asking context.Context, m ring.Member) error {
		if m.Storage == k.cfg.Storage || !nodes.IsUp(m) {
			return nil
		}
		out, err := k.askVote(asking, m, question, in)
		if err == nil && out.Delta != nil {
			out.Vote.Record, err = out.Delta.apply(p.base)
		}
		taking.Lock()
		defer taking.Unlock()
		if asking.Err() != nil {
			return nil
		}
		if err != nil {
			k.complain("a member did not vote on a topology change", fmt.Errorf("%s: %w", m.Name, err))
			return nil
		}
		if k.hardState().hi() < p.version {
			take(out.Storage, out.Vote)
		}
		if enough() || k.hardState().hi() >= p.version {
			stop()
		}
		return nil
	})
}

// askVote asks a member for its vote, and learns what it knows.
func (k *Keeper) askVote(ctx context.Context, m ring.Member, question string, in voteQuestion) (voteAnswer, error) {
	var out voteAnswer
	in.Knowledge = in.between(in.Storage, m.Storage).named()
	err := k.ask(ctx, m.Name, question, &in, &out)
	if err == nil && out.Lacks {
		in.Knowledge, out = k.knowledge().beyond(&out.Knowledge), voteAnswer{}
		err = k.ask(ctx, m.Name, question, &in, &out)
	}
	if err != nil {
		return out, err
	}
	return out, k.learn(ctx, &out.Knowledge)
}

func (k *Keeper) answerPrepare(ctx context.Context, in *voteQuestion) (voteAnswer, error) {
	return k.answerVote(ctx, in, func(h *hardState) (vote, error) { return h.prepare(in.Version, in.Ballot), nil })
}

func (k *Keeper) answerAccept(ctx context.Context, in *voteQuestion) (voteAnswer, error) {
	return k.answerVote(ctx, in, func(h *hardState) (_ vote, err error) {
		if in.Delta != nil {
			if in.Version != h.hi()+1 || h.hi() == 0 {
				return vote{}, nil
			}
			if in.Record, err = in.Delta.apply(h.newest()); err != nil {
				return vote{}, err
			}
		}
		if in.Record == nil || in.Record.Version != in.Version {
			return vote{}, errors.New("the accept request has no matching ring record")
		}
		if in.Version == h.hi()+1 {
			if err := check(append(slices.Clone(h.Records), *in.Record)); err != nil {
				return vote{}, err
			}
		}
		return h.accept(in.Version, in.Ballot, in.Record), nil
	})
}

// answerVote learns what the proposer knows, and then votes.
func (k *Keeper) answerVote(ctx context.Context, in *voteQuestion, cast func(*hardState) (vote, error)) (voteAnswer, error) {
	err := k.learn(ctx, &in.Knowledge)
	if errors.Is(err, errLacks) {
		return voteAnswer{Knowledge: k.lacks()}, nil
	}
	if err != nil {
		return voteAnswer{}, err
	}
	var out voteAnswer
	err = k.update(ctx, func(h *hardState) (err error) {
		if out.Vote, err = cast(h); out.Vote.Record != nil && in.WantsDelta {
			out.Delta = diff(h.newest(), out.Vote.Record)
		}
		return err
	})
	if out.Delta != nil {
		out.Vote.Record = nil
	}
	out.Knowledge = k.reply(&in.Knowledge)
	return out, err
}
