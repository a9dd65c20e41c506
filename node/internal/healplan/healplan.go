// Package healplan decides whom a replica needs to repair a damaged partition. Package recovery has the reasons.
package healplan

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Plan is the other members that take part in the repair of one partition.
type Plan struct {
	// Others is all other replicas under the live ring versions. Each may be coordinating an operation.
	Others []*ring.Member
	// Sources is those of the ring that is read. Need of them have every acknowledged write between them.
	Sources []*ring.Member
	Need    int

	state *topology.State
}

// Of returns the plan of the replica with a storage ID.
func Of(s *topology.State, storage uint64, partition int) Plan {
	replicas, _ := topology.ReplicasOf(s, partition, 0, storage) // A majority can always be asked for.
	count := replicas.Read.Of.Count()
	plan := Plan{Need: count - quorum.Majority(count) + 1, state: s}
	for at, m := range replicas.Members {
		if at == replicas.Self {
			continue
		}
		plan.Others = append(plan.Others, m)
		if replicas.Read.Of.Has(at) {
			plan.Sources = append(plan.Sources, m)
		}
	}
	return plan
}

// Condition is what a member can contribute to the repair of a partition.
type Condition int

const (
	// Intact means that the member answers, and can read the partition.
	Intact Condition = iota
	// Damaged means that it answers, but the partition is damaged there too.
	Damaged
	// Away means that it does not answer, but may return with its store.
	Away
	// Emptied means that its node is back with another store.
	Emptied
)

// Verdict says whether a repair can proceed. A higher one is worse.
type Verdict int

const (
	// Ready means that it can.
	Ready Verdict = iota
	// Waiting means that it can once some members have returned.
	Waiting
	// Lost means that too few replicas are left to prove that no acknowledged write is missing.
	Lost
)

// Judge returns the verdict, and the members that stand in the way.
func (p *Plan) Judge(conditionOf func(*ring.Member) Condition) (Verdict, []*ring.Member) {
	var intact, away int
	var lost []*ring.Member
	for _, m := range p.Sources {
		switch conditionOf(m) {
		case Intact:
			intact++
		case Away:
			away++
		default:
			lost = append(lost, m)
		}
	}
	if intact+away < p.Need {
		return Lost, lost
	}
	awaited := slices.DeleteFunc(slices.Clone(p.Others), func(m *ring.Member) bool {
		condition := conditionOf(m)
		// A removed member matters only as a source. If it still coordinates, the fence of the sources stops it.
		dispensable := p.state.Forgotten(m.Storage) && (intact >= p.Need || condition == Emptied)
		return condition == Intact || condition == Damaged || dispensable
	})
	if len(awaited) > 0 {
		return Waiting, awaited
	}
	return Ready, nil
}
