package forecast

import (
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// This file decides how far a rebalance may fill a member's store.

// Allowance is how far a rebalance may fill a store.
type Allowance int

const (
	// SpareClients stops the transfer while clients can still write; see sizing.KeptForClients.
	SpareClients Allowance = iota
	// WholeStore is for a new member that restores a missing replica. It has to get as full as
	// the other replicas are, and writes have a quorum without it or had none before.
	WholeStore
	// Headroom goes beyond the limit for clients. It is for the few partitions that a join moves
	// between old members, without which a full cluster could not grow.
	Headroom
)

// AllowanceOf returns the allowance of a member, given by its storage ID, in a rebalance between two rings.
func AllowanceOf(storage uint64, from, to *ring.Ring) Allowance {
	forced := from.Cluster() != to.Cluster() // from may then lack the members that were removed.
	if from.IndexOf(storage) >= 0 {
		losesName := slices.ContainsFunc(from.Members(), func(m ring.Member) bool { return to.Index(m.Name) < 0 })
		if len(to.Members()) > len(from.Members()) && !losesName && !forced {
			return Headroom
		}
		return SpareClients
	}
	replaces := slices.ContainsFunc(from.Members(), func(m ring.Member) bool { return to.IndexOf(m.Storage) < 0 })
	addsSpareReplica := to.Copies() == from.Copies()+1 && to.Copies() >= 3
	if replaces || forced || addsSpareReplica {
		return WholeStore
	}
	return SpareClients
}
