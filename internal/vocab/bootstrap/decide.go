package bootstrap

import (
	"fmt"
	"slices"
	"time"
)

// Action is what a node without a cluster does next.
type Action string

// The actions.
const (
	Join   Action = "join"
	Wait   Action = "wait"
	Create Action = "create"
)

// Reason is why a node joins or waits. [Explain] puts the reasons for waiting into words.
type Reason string

// The reasons for joining.
const (
	SeedHasRing Reason = "seed has a ring"
	Called      Reason = "called"
)

// The reasons for waiting.
const (
	TwoClusters      Reason = "two clusters"
	IncompatibleSeed Reason = "incompatible seed"
	Quarantined      Reason = "quarantined"
	SeedNamesCluster Reason = "seed names a cluster"
	CallPending      Reason = "call pending"
	NodeMissing      Reason = "node missing"
	OnlyJoins        Reason = "only joins"
	AddressExpected  Reason = "address expected"
	TooFewNodes      Reason = "too few nodes"
	TooFewSeeds      Reason = "too few seeds"
	ShortDNSList     Reason = "short DNS list"
	OtherCandidate   Reason = "other candidate"
	Listening        Reason = "listening"
	NotConfirmed     Reason = "not confirmed"
)

// Decision is the result of [Decide].
type Decision struct {
	Action Action
	// Reason is empty if the action is Create.
	Reason Reason
	// Candidate says that the node must announce that it is about to create a cluster.
	Candidate bool
	// Cluster is the ID of the cluster to join, and Through the gossip address of the node that has named it.
	Cluster, Through string
}

// shortListWaits is how many times Self.Listen a DNS name with few addresses must stay unchanged. For a server
// that is a minute, in which DNS caches with the usual TTL expire twice.
const shortListWaits = 12

// Decide applies the rules in the package comment. It depends only on its arguments, and does not change them.
func Decide(self Self, e *Evidence) Decision {
	if e.Conflict() != "" {
		return Decision{Action: Wait, Reason: TwoClusters}
	}
	if holders := slices.Concat(e.claims(Member), e.claims(Stranded)); len(holders) > 0 {
		return Decision{Action: Join, Reason: SeedHasRing, Cluster: holders[0].Cluster, Through: holders[0].Addr}
	}
	if e.followsCall() {
		return Decision{Action: Join, Reason: Called, Cluster: e.Call.Cluster, Through: e.Call.Addr}
	}
	if reason := prohibition(self, e); reason != "" {
		return Decision{Action: Wait, Reason: reason}
	}
	if reason := shortfall(self, e); reason != "" {
		if len(e.Candidates) > 0 {
			reason = OtherCandidate // That node has what this one lacks.
		}
		return Decision{Action: Wait, Reason: reason}
	}
	if reason := candidateDelay(self, e); reason != "" {
		return Decision{Action: Wait, Reason: reason, Candidate: true}
	}
	return Decision{Action: Create, Candidate: true}
}

// MayOffer reports whether other nodes may count this one toward the majority of their seeds; see rule 4.
func MayOffer(e *Evidence) bool { return len(e.Claims) == 0 && len(e.Awaited()) == 0 }

// Conflict names two seeds that are members of different clusters, and those clusters. It is empty if there are none.
func (e *Evidence) Conflict() string {
	members := e.claims(Member)
	for _, other := range members {
		if first := members[0]; other.Cluster != first.Cluster {
			return fmt.Sprintf("%s to %s, and %s to %s", first.Addr, first.Cluster, other.Addr, other.Cluster)
		}
	}
	return ""
}

// followsCall applies rule 2. A node whose seeds are silent may have been moved to another cluster on purpose.
func (e *Evidence) followsCall() bool {
	if e.Call == (Call{}) {
		return false
	}
	if len(e.Claims) > 0 {
		return slices.ContainsFunc(e.Claims, func(c Claim) bool { return c.Cluster == e.Call.Cluster })
	}
	missesCaller := slices.ContainsFunc(e.Missing, func(m Missing) bool { return m.Name == e.Call.Name })
	if e.Seedless || missesCaller {
		return true
	}
	return e.SeedAddrs > 0 && e.majority(Offering)
}

// prohibition applies rule 3, and returns what forbids a new cluster however many nodes agree to it.
func prohibition(self Self, e *Evidence) Reason {
	switch {
	case e.Incompatible != Explanation{}:
		return IncompatibleSeed
	case self.Quarantined:
		return Quarantined
	case e.CallPending:
		return CallPending
	case self.Recovering:
		return ""
	case len(e.Claims) > 0:
		return SeedNamesCluster
	case len(e.Awaited()) > 0:
		return NodeMissing
	}
	return ""
}

// Awaited returns the names of the missing nodes that still count. One without a durable store may never return
// under its name, so the wait for it ends. A node without seeds has no rule 4 to protect it during a long
// partition, so it also needs a majority of the nodes that it has known to be back.
func (e *Evidence) Awaited() []string {
	mayBeCutOff := e.Seedless && e.EmptyNodes <= len(e.Missing)
	var names []string
	for _, m := range e.Missing {
		if m.Durable || !m.Overdue || mayBeCutOff {
			names = append(names, m.Name)
		}
	}
	return names
}

// shortfall applies rules 4 and 5, and returns what the node lacks to be a candidate.
func shortfall(self Self, e *Evidence) Reason {
	lacksNodes := !self.Recovering && e.EmptyNodes < self.Expect
	hasNoWayBack := len(e.Seeds) == 0 && (e.SeedAddrs > 0 || lacksNodes)
	switch {
	case !self.MayCreate && !self.Recovering:
		return OnlyJoins
	case hasNoWayBack && len(e.Foreign) > 0:
		return AddressExpected
	case lacksNodes:
		return TooFewNodes
	case !e.majority(self.needs(Offering)):
		return TooFewSeeds
	case dnsWait(self, e) > 0:
		return ShortDNSList
	}
	return ""
}

// needs returns the support that the node needs of a seed in place of the usual one. In a recovery the seeds may
// make no offer, because they wait for the members that the operator has given up.
func (s Self) needs(usual Support) Support {
	if s.Recovering {
		return Empty
	}
	return usual
}

// dnsWait returns how much longer the node waits for DNS to list more nodes.
func dnsWait(self Self, e *Evidence) time.Duration {
	// Even with one replica, a name that lists only this node is more likely incomplete than not.
	mayGrow := len(e.dnsNames()) > 0 && e.SeedAddrs < max(2, self.Replicas)
	if !mayGrow || self.Expect > 0 || self.Recovering {
		return 0
	}
	return shortListWaits*self.Listen - self.SeedsStableFor
}

// candidateDelay applies rule 6, and returns why a candidate does not create the cluster yet.
func candidateDelay(self Self, e *Evidence) Reason {
	switch {
	case self.CandidateFor < self.Listen:
		return Listening
	case len(e.Candidates) > 0 && e.Candidates[0] < self.Name:
		return OtherCandidate
	case !e.majority(self.needs(Confirming)):
		return NotConfirmed
	}
	return ""
}
