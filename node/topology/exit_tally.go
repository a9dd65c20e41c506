package topology

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// This file counts the votes on an exit. Its functions are pure, and exit.go has the rules.

// presence is what a poll has found out about a node's process.
type presence int

const (
	silent      presence = iota // It has not answered, but gossip still reaches it.
	unreachable                 // It has crashed with its machine, is paused, or is beyond a network partition.
	ended                       // It has exited, or was shutting down when it fell silent.
	answered
)

// voter holds the result of polling one node.
type voter struct {
	member   ring.Member
	presence presence
	// vote is the zero value unless the node has answered.
	vote exitVote
	// self is true for the polling node itself. persistent is true if the node's store survives a restart.
	self, persistent bool
}

func (v voter) keepsStore() bool {
	return v.persistent || (v.presence == answered && !v.vote.Exiting)
}

// stops reports whether the node is known to have exited, or to want to.
func (v voter) stops() bool {
	return v.self || v.presence == ended || v.vote.Stopping || v.vote.Leaving
}

// exitTally is the result of an exit poll. The zero value allows the exit, and is used if this node is not a
// member.
type exitTally struct {
	state  *State
	voters []voter
}

// objection returns nil if the node may exit, and otherwise ErrTooFew with the reason.
func (t exitTally) objection() error {
	if t.state == nil || t.clusterStops() {
		return nil
	}
	if name, changing := t.changingRing(); changing {
		return fmt.Errorf("%w: waiting for a topology change at %s", ErrTooFew, name)
	}
	kept := map[uint64]bool{}
	var awaited []string
	for _, v := range t.voters {
		if v.self {
			continue
		}
		if v.keepsStore() && !v.vote.Damaged && t.state.countsOn(v.member.Storage) {
			kept[v.member.Storage] = true
		} else {
			awaited = append(awaited, v.member.Name)
		}
	}
	switch {
	case t.state.Intact(func(m *ring.Member) bool { return kept[m.Storage] }) && staysAvailable(t.state.Live, kept):
		return nil
	case len(awaited) > 0:
		return fmt.Errorf("%w: waiting for %s", ErrTooFew, remedy.DistinctNames(awaited))
	case !t.state.Settled():
		return fmt.Errorf("%w: waiting for the rebalance to finish", ErrTooFew)
	}
	return fmt.Errorf("%w: this node is not drained yet", ErrTooFew)
}

// staysAvailable reports whether the stores in kept include a majority of each partition's replicas. Exactly
// half would have every write, but could not serve requests. Rings with up to two replicas are exempt, because
// none of their members could otherwise exit.
func staysAvailable(live []*ring.Ring, kept map[uint64]bool) bool {
	for _, r := range live {
		for p := range r.Partitions() {
			count := 0
			for _, at := range r.Replicas(p) {
				if kept[r.Members()[at].Storage] {
					count++
				}
			}
			if r.Copies() > 2 && count < r.Majority(p) {
				return false
			}
		}
	}
	return true
}

// changingRing returns a member that is proposing or already knows a newer ring version, which makes the vote
// fail (rule 3 in exit.go).
func (t exitTally) changingRing() (name string, found bool) {
	for _, v := range t.voters {
		if v.vote.Proposing || v.vote.Version > t.state.Version() {
			return v.member.Name, true
		}
	}
	return "", false
}

// clusterContinues reports whether a node is running that does not want to exit.
func (t exitTally) clusterContinues() bool {
	return slices.ContainsFunc(t.voters, func(v voter) bool { return !v.stops() && v.presence != unreachable })
}

// clusterStops reports whether the whole cluster is shutting down: no reachable node intends to keep running,
// and a majority is known to be stopping (rule 6 in exit.go).
func (t exitTally) clusterStops() bool {
	stopping := 0
	for _, v := range t.voters {
		if v.stops() {
			stopping++
		}
	}
	return !t.clusterContinues() && stopping >= quorum.Majority(len(t.voters))
}

func (t exitTally) othersAreStopping() bool {
	return slices.ContainsFunc(t.voters, func(v voter) bool { return !v.self && v.vote.Stopping })
}

// remover returns the member that should propose the removal of a node that may exit. Rebalances would otherwise wait
// for the node, and so would the other nodes that are shutting down.
//
// The node keeps its place instead if a restart is the faster way to restore its replicas: while a member is down, or
// during a rebalance for which no other node waits.
func (t exitTally) remover() (name string, found bool) {
	if !t.clusterContinues() {
		return "", false
	}
	memberIsDown := slices.ContainsFunc(t.voters, func(v voter) bool { return v.presence != answered })
	keepsPlace := memberIsDown || (!t.state.Settled() && !t.othersAreStopping())
	if t.state.Self >= 0 && keepsPlace {
		return "", false
	}
	for _, v := range t.voters {
		if v.presence == answered && !v.stops() && t.state.Ring.IndexOf(v.member.Storage) >= 0 {
			return v.member.Name, true
		}
	}
	return "", false
}
