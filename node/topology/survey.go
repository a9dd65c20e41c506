package topology

import (
	"slices"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/churn"
	"github.com/thunderdb/thunderdb/node/internal/zoning"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// survey compares a gossip view with the live rings. It takes time linear in the size of the
// cluster, so the driver repeats it only when either changes, and not for each tick or message.
type survey struct {
	view           *membership.View
	oldest, newest *ring.Ring

	others     []string          // the other members of live versions that are up
	down       []ring.Member     // those that are down and not forgotten
	up         int               // how many members of the newest version are up
	needed     map[uint64]bool   // the replicas of partitions that have no read quorum up, by storage identity
	ahead      []string          // the nodes that gossip a newer version
	candidates []membership.Node // the nodes that should become members
	altered    []ring.Member     // the members that gossip another weight or zone, with those values
	altersRing bool              // altered has more than deferred zones
	leaving    bool              // a member of the newest version is leaving
}

// routine reports whether the members that are down are too few to hold up a change.
func (v *survey) routine() bool { return churn.Routine(len(v.down), len(v.newest.Members())) }

// majority reports whether a majority of the newest version's members is up.
func (v *survey) majority() bool { return v.up >= quorum.Majority(len(v.newest.Members())) }

// intact reports whether the members that are up are a majority and have every acknowledged write.
func (v *survey) intact() bool { return v.majority() && len(v.needed) == 0 }

// removable reports whether a member that is down may be removed without force. If the cluster is not
// intact, the removal could not complete, and the removed member may be the one that returns. A large
// cluster often lacks a quorum of some partition, so there only the member's own partitions count.
func (v *survey) removable(storage uint64) bool {
	return v.intact() || v.routine() && v.majority() && !v.needed[storage]
}

// survey returns the survey of a view and a state, which is nil if no ring is known.
func (d *driver) survey(s *State, view *membership.View) *survey {
	v := d.surveyed
	if v == nil || v.view != view || s != nil && (v.oldest != s.Live[0] || v.newest != s.Ring) {
		d.surveyed = d.newSurvey(s, view)
		d.contacts.forget(view)
	}
	return d.surveyed
}

func (k *Keeper) newSurvey(s *State, view *membership.View) *survey {
	v := &survey{view: view, needed: map[uint64]bool{}}
	for i := range view.Nodes() {
		n := &view.Nodes()[i]
		if n.Name != k.cfg.Name && up(*n) && n.Ring > 0 && (s == nil || n.Ring > s.Version()) {
			v.ahead = append(v.ahead, n.Name)
		}
		if s != nil && s.awaits(n) {
			v.candidates = append(v.candidates, *n)
		}
	}
	if s != nil {
		v.oldest, v.newest = s.Live[0], s.Ring
		for i := range s.Live {
			k.surveyRing(v, s, i)
		}
		v.altersRing = len(v.altered) > 0 && alters(s.Ring, v.altered)
	}
	return v
}

// alters reports whether any of the members' new weights and zones can take effect.
func alters(r *ring.Ring, altered []ring.Member) bool {
	record := r.Record()
	for _, m := range altered {
		record.Members[r.Index(m.Name)] = m
	}
	return !slices.Equal(zoning.Effective(r, record.Members, record.Replicas), r.Members())
}

// surveyRing adds s.Live[i] to a survey. A member counts under the newest version that has it.
func (k *Keeper) surveyRing(v *survey, s *State, i int) {
	r := s.Live[i]
	unusable := make([]bool, len(r.Members()))
	for at, m := range r.Members() {
		n, _ := v.view.Find(m.Name)
		isUp := k.runs(&n, m)
		unusable[at] = !isUp || s.Forgotten(m.Storage)
		switch {
		case slices.ContainsFunc(s.Live[i+1:], func(newer *ring.Ring) bool { return newer.IndexOf(m.Storage) >= 0 }):
		case isUp && m.Name != k.cfg.Name:
			v.others = append(v.others, m.Name)
		case !isUp && !s.Forgotten(m.Storage):
			v.down = append(v.down, m)
		}
		if isUp && r == s.Ring {
			v.up++
			v.leaving = v.leaving || n.Leaving
			if is := asMember(&n); is != m && is.Storage == m.Storage {
				v.altered = append(v.altered, is)
			}
		}
	}
	for p := range r.Partitions() {
		if !hasReadQuorum(r, p, unusable) {
			for _, at := range r.Replicas(p) {
				v.needed[r.Members()[at].Storage] = true
			}
		}
	}
}
