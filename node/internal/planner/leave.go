package planner

import (
	"fmt"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Leave drains a member. If that is the planning node, and it lacks the space to complete its own join, the record
// cancels the join instead.
type Leave struct{ Storage uint64 }

func (in Leave) plan(c *cluster) (Proposal, error) {
	stays := func(m ring.Member) bool { return m.Storage != in.Storage }
	if in.Storage == c.Storage && c.MayWithdraw {
		record, err := c.cancellation(stays)
		if err == nil && !ringrules.HasMember(&record, in.Storage) {
			return Proposal{Record: record}, nil
		}
	}
	if c.newest.IndexOf(in.Storage) < 0 {
		return Proposal{}, nil
	}
	remaining := ring.Record{Members: filter(c.record.Members, stays)}
	if len(remaining.Members) == 0 {
		return Proposal{}, ErrLastMember
	}
	if err := c.checkIdle(); err != nil {
		return Proposal{}, err
	}
	if !c.MajorityUp(&remaining) {
		return Proposal{}, fmt.Errorf("%w: a majority of the remaining members is down", ErrTooFew)
	}
	return c.allOrNothing(Change{Leave: []uint64{in.Storage}})
}

// Exit removes a member that the others have allowed to exit without a drain. It may still be up.
type Exit struct{ Storage uint64 }

func (in Exit) plan(c *cluster) (Proposal, error) {
	if !inAny(c.Live, in.Storage) || c.forgotten(in.Storage) {
		return Proposal{}, nil
	}
	return c.allOrNothing(Change{Forget: []uint64{in.Storage}})
}
