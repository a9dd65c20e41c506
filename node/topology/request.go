package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// This file handles the changes that an operator requests: a leave, a removal, or a new replication factor or
// layout. Only a member can propose a change, so a request may have to be forwarded to one, and its error sent
// back.

// attempts is the maximum number of times that a change is proposed while competing proposals keep winning.
const attempts = 8

// changeQuestion asks a member to make a change.
type changeQuestion struct {
	Knowledge
	Leave  uint64 `json:"leave,string"`     // storage ID of the member that wants to leave, or 0
	Forget string `json:"forget,omitempty"` // name of the member to forget, or ""
	Force  bool   `json:"force,omitempty"`
	// CheckSpace asks the member to reject the change if there is not enough space.
	CheckSpace bool `json:"checkSpace,omitempty"`
	// Heir is the storage ID of the node that replaces the forgotten member, or 0 if there is none.
	Heir uint64 `json:"heir,string,omitempty"`
	// Replicas is the new replication factor, or 0 to keep the current one.
	Replicas int `json:"replicas,omitempty"`
	// Layout is the new layout, or nil to keep the current one.
	Layout *ring.Layout `json:"layout,omitempty"`
	// Cancel is the ring version to cancel, or 0.
	Cancel uint64 `json:"cancel,omitempty"`
}

// intent decodes the change.
func (in *changeQuestion) intent() planner.Intent {
	switch {
	case in.Cancel != 0:
		return planner.Cancel{Version: in.Cancel}
	case in.Forget != "":
		return planner.Forget{Name: in.Forget, Force: in.Force, Replacement: in.Heir}
	case in.Leave != 0:
		return planner.Leave{Storage: in.Leave}
	case in.Layout != nil:
		return planner.SetLayout{Layout: *in.Layout}
	}
	return planner.SetReplicas{Replicas: in.Replicas}
}

// request asks the named member, which may be this node, to carry out a change. An empty name means that no
// member is up, and results in ErrTooFew.
func (k *Keeper) request(ctx context.Context, name string, in changeQuestion, opts ChangeOptions) error {
	switch name {
	case k.cfg.Name:
		return k.carryOut(ctx, in.intent(), opts)
	case "":
		return fmt.Errorf("%w: no member is up", ErrTooFew)
	}
	target, was := find(k.State(), in.Forget)
	err := k.askChange(ctx, name, in, opts)
	if was && !k.State().countsOn(target.Storage) {
		return nil // The removal succeeded, although the reply may be lost if it began a new generation.
	}
	return err
}

// askChange asks another member to make a change, and learns the result.
func (k *Keeper) askChange(ctx context.Context, name string, in changeQuestion, opts ChangeOptions) error {
	in.Knowledge = k.knowledge()
	in.CheckSpace = !opts.IgnoreSpace
	out, err := askNode(ctx, k, name, askChange, in)
	if err != nil {
		return fmt.Errorf("%s of %s: %w", askChange, name, err)
	}
	if out.Code != "" {
		return fmt.Errorf("%s: %w", name, &out)
	}
	return k.Refresh(ctx, name)
}

func (k *Keeper) answerChange(ctx context.Context, in changeQuestion) (refusal, error) {
	if err := k.learn(ctx, &in.Knowledge); err != nil {
		return refusal{}, err
	}
	return refuse(k.carryOut(ctx, in.intent(), ChangeOptions{IgnoreSpace: !in.CheckSpace})), nil
}

// carryOut plans and proposes a requested change at a member. It plans again whenever another record is decided first.
func (k *Keeper) carryOut(ctx context.Context, intent planner.Intent, opts ChangeOptions) error {
	var proposed planner.Proposal
	err := k.proposeUntil(ctx, func(s *State) (ring.Record, error) {
		p, err := k.plan(ctx, s, k.pool.View(), intent)
		switch {
		case errors.Is(err, ErrNoMember) && !proposed.Empty(): // Another member has removed it.
			return ring.Record{}, errNothing
		case err != nil:
			return ring.Record{}, err
		case p.Empty():
			return ring.Record{}, errNothing
		case p.Refusal != nil && !opts.IgnoreSpace:
			k.publishRejections(ctx, newRejectionNotice(s, &p))
			return ring.Record{}, p.Refusal
		}
		proposed = p
		return p.Record, nil
	})
	if err == nil {
		logRisks(k.logger, &proposed)
	}
	if forget, ok := intent.(planner.Forget); ok && forget.NeedsGeneration(err) {
		err = k.forceByFirst(ctx, forget.Name, opts)
	}
	return nameMember(intent, err)
}

// nameMember adds the member's name to the error of a removal.
func nameMember(intent planner.Intent, err error) error {
	if forget, ok := intent.(planner.Forget); ok && err != nil {
		return fmt.Errorf("forget %s: %w", forget.Name, err)
	}
	return err
}

// chooseProposer returns the name of the member that should propose a requested change: this node if it is a
// member, and otherwise the first member that is up.
func (k *Keeper) chooseProposer() string {
	if k.State().Self >= 0 {
		return k.cfg.Name
	}
	return k.firstUp()
}

// firstUp returns the name of the first member that is up, "" if none is.
func (k *Keeper) firstUp() string {
	s := k.State()
	members := s.Ring.Members()
	if at := slices.IndexFunc(members, k.nodes(s, k.pool.View()).IsUp); at >= 0 {
		return members[at].Name
	}
	return ""
}

// errNothing is returned instead of a record if there is nothing to change.
var errNothing = errors.New("nothing to change")

// proposeUntil proposes the record that build returns. If another record is decided first, it
// begins again.
func (k *Keeper) proposeUntil(ctx context.Context, build func(*State) (ring.Record, error)) error {
	var rivals contention
	for attempt := 1; ; attempt++ {
		s := k.State()
		if s == nil {
			return ErrNoRing
		}
		record, err := build(s)
		if errors.Is(err, errNothing) {
			return nil
		}
		if err != nil {
			return err
		}
		err = k.propose(ctx, s, record)
		if !errors.Is(err, errOvertaken) {
			return err
		}
		if attempt == attempts {
			return fmt.Errorf("%w: %w", ErrBusy, err)
		}
		rivals.follow(s)
		rivals.losses++
		if err := k.giveWay(ctx, &rivals); err != nil {
			return err
		}
	}
}

// refusals maps the error codes used on the wire to their sentinel errors.
var refusals = map[string]error{
	"member-up": ErrMemberUp, "no-member": ErrNoMember, "too-few": ErrTooFew, "not-cancellable": ErrNotCancellable,
	"last-member": ErrLastMember, "busy": ErrBusy, "no-ring": ErrNoRing,
	"blocked": ErrBlocked, "full": kv.ErrFull,
}

// refusal is the wire form of an error. The zero value means success.
type refusal struct {
	Code string `json:"code,omitempty"`
	Text string `json:"text,omitempty"`
}

func (r *refusal) Error() string { return r.Text }
func (r *refusal) Unwrap() error { return refusals[r.Code] }

// refuse converts an error, which may be nil, to its wire form.
func refuse(err error) refusal {
	if err == nil {
		return refusal{}
	}
	for code, sentinel := range refusals {
		if errors.Is(err, sentinel) {
			return refusal{Code: code, Text: err.Error()}
		}
	}
	return refusal{Code: "other", Text: err.Error()}
}
