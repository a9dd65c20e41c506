package planner

import (
	"slices"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// Survey compares a gossip view with the live rings.
type Survey struct {
	// Others names the other members of live versions that are up. Down has those that are down and not forgotten.
	Others []string
	Down   []ring.Member
	// Up counts the members of the newest version that are up, and Leaving says that one of them is leaving.
	Up      int
	Leaving bool
	// Candidates are the nodes that should become members. Admissible has those that may get data, because they have
	// closed their stores to older builds.
	Candidates, Admissible []ring.Member
	// Altered has the members that gossip another weight or zone, with those values. AltersRing is false if all of
	// them are zones that cannot take effect yet.
	Altered    []ring.Member
	AltersRing bool

	members int             // It is the size of the newest version.
	needed  map[uint64]bool // These stores are replicas of partitions that have no read quorum up.
}

// NewSurvey surveys at least one live ring. It takes time linear in the size of the cluster.
func NewSurvey(live []*ring.Ring, nodes Nodes) *Survey {
	return newCluster(Rings{Live: live}, nodes).survey()
}

// Routine reports whether the members that are down are too few to hold up a change.
func (v *Survey) Routine() bool { return ringrules.IsRoutineChurn(len(v.Down), v.members) }

// Majority reports whether a majority of the newest version's members is up.
func (v *Survey) Majority() bool { return v.Up >= quorum.Majority(v.members) }

// Intact reports whether the members that are up are a majority and have every acknowledged write.
func (v *Survey) Intact() bool { return v.Majority() && len(v.needed) == 0 }

// Removable reports whether a member that is down may be removed without force. If the cluster is not
// intact, the removal could not complete, and the removed member may be the one that returns. A large
// cluster often lacks a quorum of some partition, so there only the member's own partitions count.
func (v *Survey) Removable(storage uint64) bool {
	if v.Intact() {
		return true
	}
	return v.Routine() && v.Majority() && !v.needed[storage]
}

func (c *cluster) survey() *Survey {
	v := &Survey{members: len(c.newest.Members()), needed: map[uint64]bool{}}
	for i := range c.View.Nodes() {
		n := &c.View.Nodes()[i]
		if !c.isCandidate(n) {
			continue
		}
		v.Candidates = append(v.Candidates, AsMember(n))
		if n.Levels.Required >= c.levels().Required {
			v.Admissible = append(v.Admissible, AsMember(n))
		}
	}
	for i, r := range c.Live {
		c.surveyRing(v, r, c.Live[i+1:])
	}
	v.AltersRing = len(v.Altered) > 0 && alters(c.newest, v.Altered)
	return v
}

// isCandidate reports whether a node is up and should become a member.
func (c *cluster) isCandidate(n *membership.Node) bool {
	if n.Storage == 0 || c.newest.IndexOf(n.Storage) >= 0 || ringrules.HasRemoved(&c.record, n.Storage) {
		return false
	}
	return Up(*n) && !n.Leaving && membership.SameCluster(n.Cluster, c.record.Cluster)
}

// alters reports whether any of the members' new weights and zones can take effect.
func alters(r *ring.Ring, altered []ring.Member) bool {
	record := r.Record()
	for _, m := range altered {
		record.Members[r.Index(m.Name)] = m
	}
	return !slices.Equal(ringrules.EffectiveZones(r, record.Members, record.Replicas), r.Members())
}

// surveyRing adds a live ring to a survey. A member counts under the newest version that has it.
func (c *cluster) surveyRing(v *Survey, r *ring.Ring, newer []*ring.Ring) {
	unusable := make([]bool, len(r.Members()))
	for at, m := range r.Members() {
		n, _ := c.View.Find(m.Name)
		isUp := c.runs(&n, m)
		unusable[at] = !isUp || c.forgotten(m.Storage)
		switch {
		case inAny(newer, m.Storage):
		case isUp && m.Name != c.Name:
			v.Others = append(v.Others, m.Name)
		case !isUp && !c.forgotten(m.Storage):
			v.Down = append(v.Down, m)
		}
		if isUp && r == c.newest {
			v.Up++
			v.Leaving = v.Leaving || n.Leaving
			if wanted := AsMember(&n); wanted != m && wanted.Storage == m.Storage {
				v.Altered = append(v.Altered, wanted)
			}
		}
	}
	for p := range r.Partitions() {
		if !ringrules.HasReadQuorum(r, p, unusable) {
			for _, at := range r.Replicas(p) {
				v.needed[r.Members()[at].Storage] = true
			}
		}
	}
}
