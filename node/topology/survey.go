package topology

import (
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// survey compares a gossip view with the live rings. It takes time linear in the size of the
// cluster, so the driver repeats it only when either changes, and not for each tick or message.
type survey struct {
	planner.Survey          // It is zero while no ring is known.
	ahead          []string // These nodes gossip a newer version.

	view           *membership.View
	oldest, newest *ring.Ring
}

// survey compares a gossip view with the live rings, reusing the previous result if neither has changed. s is
// nil if no ring is known.
func (d *driver) survey(s *State, view *membership.View) *survey {
	v := d.surveyed
	if v == nil || !v.isOf(s, view) {
		d.surveyed = d.newSurvey(s, view)
		d.contacts.forget(view)
	}
	return d.surveyed
}

// isOf reports whether the survey was made from a gossip view and from the rings of s, which may be nil.
func (v *survey) isOf(s *State, view *membership.View) bool {
	if v.view != view {
		return false
	}
	return s == nil || (v.oldest == s.Live[0] && v.newest == s.Ring)
}

func (d *driver) newSurvey(s *State, view *membership.View) *survey {
	v := &survey{view: view}
	var known uint64
	if s != nil {
		v.Survey = *planner.NewSurvey(s.Live, d.nodes(s, view))
		v.oldest = s.Live[0]
		v.newest = s.Ring
		known = s.Version()
	}
	for _, n := range view.Nodes() {
		if n.Name != d.cfg.Name && planner.Up(n) && n.Ring > known {
			v.ahead = append(v.ahead, n.Name)
		}
	}
	return v
}
