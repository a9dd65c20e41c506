package planner

import (
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Forget removes a member that is down, by an ordinary vote.
type Forget struct {
	Name string
	// Force also removes all other members that are down.
	Force bool
	// Replacement is the storage ID of a node that takes the member's place, or 0. During a rebalance, it joins later.
	Replacement uint64
}

// NeedsGeneration reports whether the removal continues with [Force] after its plan or its vote has ended with err.
func (in Forget) NeedsGeneration(err error) bool { return in.Force && errors.Is(err, ErrTooFew) }

func (in Forget) plan(c *cluster) (Proposal, error) {
	m, found := ringrules.FindMember(c.Live, c.forgotten, in.Name)
	if !found {
		return Proposal{}, ErrNoMember
	}
	v := c.survey()
	// A replacement starts copying at once, even if it needs another member to finish.
	replaced := in.Replacement != 0 || len(c.assumed) > 0
	switch {
	case c.IsUp(m):
		return Proposal{}, fmt.Errorf("run thunderdb leave on it, or stop it and wait a few seconds: %w", ErrMemberUp)
	case c.MayBeUp(m):
		return Proposal{}, fmt.Errorf("a silent member counts as up for 30 seconds after a forced removal, so try again later: %w", ErrMemberUp)
	case !replaced && !v.Removable(m.Storage):
		missing := filter(c.members(), func(m ring.Member) bool { return !c.IsUp(m) || c.forgotten(m.Storage) })
		return Proposal{}, fmt.Errorf("%w: acknowledged writes could be lost without %s", ErrTooFew, remedy.DistinctNames(namesOf(missing)))
	case !v.Majority():
		return Proposal{}, ErrNoMajority
	}
	joining, err := in.joining(c, v)
	if err != nil {
		return Proposal{}, err
	}
	change := Change{Forget: []uint64{m.Storage}, Join: joining}
	for _, other := range c.members() {
		if in.Force && !c.IsUp(other) {
			change.Forget = append(change.Forget, other.Storage)
		}
	}
	change = c.withAssumptions(change)
	if !c.settled() {
		change.Join = slices.DeleteFunc(change.Join, c.isNew)
	}
	return c.allOrNothing(change)
}

// joining returns the replacement, if it joins in the same record.
func (in Forget) joining(c *cluster, v *Survey) ([]ring.Member, error) {
	if in.Replacement == 0 || !c.settled() || c.newest.IndexOf(in.Replacement) >= 0 {
		return nil, nil
	}
	for _, m := range v.Candidates {
		if m.Storage == in.Replacement {
			return []ring.Member{m}, c.checkReply(m)
		}
	}
	return nil, fmt.Errorf("%w: the replacement node is not known to gossip yet", ErrBusy)
}
