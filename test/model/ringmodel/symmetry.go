package ringmodel

import "slices"

// renaming is a permutation of the nodes.
type renaming [maxNodes]nodeID

// symmetries returns the renamings, other than the identity, that only exchange nodes with the
// same role in the scenario. States that differ by one of them need to be visited only once.
func (m *model) symmetries() []renaming {
	if m.unreduced {
		return nil
	}
	all := []renaming{{0, 1, 2, 3, 4}}
	for a := range m.everMembers(m.last()).all() {
		for _, r := range slices.Clone(all) {
			for b := range a {
				if m.sameRole(a, b) {
					swapped := r
					swapped[a], swapped[b] = swapped[b], swapped[a]
					all = append(all, swapped)
				}
			}
		}
	}
	return all[1:]
}

func (m *model) sameRole(a, b nodeID) bool {
	roles := []Set{m.MayFail, m.Full, m.Stuck, m.MayBeDamaged}
	for _, r := range m.Rings {
		roles = append(roles, r.Members, r.Replicas, r.Forgets)
	}
	return !slices.ContainsFunc(roles, func(s Set) bool { return s.has(a) != s.has(b) })
}

func (r *renaming) set(s Set) (renamed Set) {
	for n := range s.all() {
		renamed |= r[n].set()
	}
	return renamed
}

func (r *renaming) state(s *state) state {
	t := *s
	for n, self := range s.nodes {
		self.sources = r.set(self.sources)
		self.copied = r.set(self.copied)
		t.nodes[r[n]] = self
	}
	for i := range t.writes {
		w := &t.writes[i]
		w.coordinator = r.set(w.coordinator)
		w.undelivered = r.set(w.undelivered)
		w.holders = r.set(w.holders)
	}
	t.read.coordinator = r.set(s.read.coordinator)
	t.read.replied = r.set(s.read.replied)
	t.read.holders = r.set(s.read.holders)
	t.failed = r.set(s.failed)
	return t
}
