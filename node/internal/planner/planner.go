// Package planner decides what a topology change means: which ring record comes next, what it moves, or why the change
// is refused. Previews, commands and automatic changes all call [Plan], so they agree whenever their inputs do.
//
// The package is pure: it has no I/O, clock or randomness, and does not modify its arguments. Package topology
// collects the inputs, decides when to plan, and runs the vote on the record.
//
// The intents are:
//
//   - [Leave], [Forget], [Force], [SetReplicas], [SetLayout] and [Cancel], which an operator requests;
//   - [Reconcile], [Supersede] and [Exit], which the cluster starts itself;
//   - [Preview], which forecasts another intent or the [Pending] changes.
package planner

import (
	"errors"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/ring"
)

// Package topology exports and documents these errors.
var (
	ErrMemberUp       = errors.New("the member is up")
	ErrNoMember       = errors.New("no such member")
	ErrTooFew         = errors.New("too few replicas would be left")
	ErrLastMember     = errors.New("the last member cannot leave")
	ErrBusy           = errors.New("another topology change is in progress")
	ErrBlocked        = errors.New("the topology cannot change while a member is down")
	ErrNotCancellable = errors.New("cannot cancel the rebalance")
)

// Rings is what the planning node knows of the ring's versions.
type Rings struct {
	// Live has at least one version, oldest first. Read is the version whose replicas have the data.
	Live []*ring.Ring
	Read *ring.Ring
	// Awaited lists the members that the rebalance in progress waits for.
	Awaited []ring.Member
	// Restorable is the version before those that this node can veto, or nil if it can veto none.
	Restorable *ring.Record
	// Build is [ring.New], or a cache of its results.
	Build func(ring.Record) (*ring.Ring, error)
}

// Intent is a topology change that an operator or the cluster wants.
type Intent interface {
	plan(*cluster) (Proposal, error)
}

// Proposal is the result of planning.
type Proposal struct {
	// Record is the next version, unless the proposal is empty.
	Record ring.Record
	// Forecast is the record's effect. Outside a preview, it is zero if the decision did not depend on space.
	forecast.Forecast
	// Refusal is set if the record does not fit, and may be proposed only if the operator ignores space.
	Refusal *forecast.Shortage
	// Rejections lists the nodes whose changes do not fit, and Omissions the changes that are left out for other reasons.
	Rejections []Rejection
	Omissions  []Omission
}

// Empty reports whether there is nothing to propose.
func (p *Proposal) Empty() bool { return p.Record.Version == 0 }

// Omission is a part of a change that is not possible now.
type Omission struct {
	What string
	Why  error
}

// MissingInput is the error for a decision that depends on something that the caller has not collected yet. Those inputs
// cost a round of messages, which most refusals do not need.
type MissingInput struct {
	// Stores asks for the stores' reports.
	Stores bool
	// Replies asks for the entries of these nodes in [Nodes.Replies].
	Replies []ring.Member
}

func (*MissingInput) Error() string { return "the plan needs more information from the nodes" }

// Plan returns the proposal for an intent, or the reason why it is refused. stores is nil until they are measured; with
// an empty map, every change fits. After a [MissingInput], the caller adds what that asks for and calls Plan again.
func Plan(rings Rings, nodes Nodes, stores forecast.Stores, intent Intent) (Proposal, error) {
	c := newCluster(rings, nodes)
	c.stores = stores
	p, err := intent.plan(c)
	if err != nil {
		return Proposal{}, err
	}
	p.Rejections = c.rejections
	p.Omissions = c.omissions
	return p, nil
}
