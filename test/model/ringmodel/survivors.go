package ringmodel

import "github.com/thunderdb/thunderdb/test/model/search"

// Rewrite is a scenario for the CASPaxos round that ends an abandoned promise while members are
// being removed. A sync cannot copy past that promise, and reads cannot move before the sync.
//
// The old replicas start with version 1. Version 2 is a write under the old ring, 3 the abandoned
// promise, and 4 the round's ballot. Removed replicas answer until they fail, at any time.
type Rewrite struct {
	Old, New Set // the replicas; the old ones that are not in New were removed
	// Enough reports whether some old replicas are a quorum for the round. It always needs a
	// majority of New as well.
	Enough func(some, old, survivors Set) bool
	// Writers retry a conditional write after the old ring has lost its majority. Each of their prepare
	// rounds fails, and its promises make the round start over.
	Writers Set
	// NoPreVote lets a writer prepare again after such a failure, without checking that a majority answers.
	NoPreVote bool
}

// MajorityOrSurvivors is the rule for [Rewrite.Enough]. All survivors together can stand in for a
// majority if they intersect every majority.
func MajorityOrSurvivors(some, old, survivors Set) bool {
	survivorsSuffice := some&survivors == survivors && !(old &^ survivors).hasMajorityOf(old)
	return some.hasMajorityOf(old) || survivorsSuffice
}

type rewriteState struct {
	held, promised [maxNodes]uint8
	written        Set   // have stored version 2
	prepared       Set   // have promised the ballot
	found          uint8 // the newest version that they held
	proposed       bool  // found is being stored under the ballot
	failed         Set
	outvoted       Set  // writers whose last prepare round had no majority
	starved        bool // a writer has interrupted the round twice, which closes a cycle
}

// CheckRewrite searches all states. It returns [ErrStaleRead] if the round can overwrite an
// acknowledged write, and [ErrStuck] if a new replica can refuse a survivor's entry forever.
func CheckRewrite(r Rewrite) (states int, err error) {
	var start rewriteState
	for n := range r.Old.all() {
		start.held[n] = 1
	}
	return search.Space[rewriteState, rewriteState, rewriteState]{
		Initial: []rewriteState{start},
		Key:     func(s *rewriteState) rewriteState { return *s },
		Expand: func(s *rewriteState, emit func(*rewriteState, rewriteState)) error {
			if s.proposed && s.found < 2 && s.written.hasMajorityOf(r.Old) {
				return ErrStaleRead
			}
			final := true
			for _, next := range r.steps(*s) {
				final = final && next == *s
				emit(&next, next) // a counterexample lists states
			}
			if s.starved || (final && !r.synced(*s)) {
				return ErrStuck
			}
			return nil
		},
	}.Check()
}

// steps returns the successors of s, which may include s.
func (r Rewrite) steps(s rewriteState) (out []rewriteState) {
	step := func(possible bool, change func(*rewriteState)) {
		if next := s; possible {
			change(&next)
			out = append(out, next)
		}
	}
	for n := range ((r.Old | r.New) &^ s.failed).all() {
		takes := func(v uint8) bool { return v > s.held[n] && v >= s.promised[n] }
		step(!r.New.has(n), func(s *rewriteState) { s.failed |= n.set() })
		step(r.Old.has(n) && takes(2), func(s *rewriteState) {
			s.held[n] = 2
			s.written |= n.set()
		})
		step(takes(3), func(s *rewriteState) { s.promised[n] = 3 })
		step(!s.proposed, func(s *rewriteState) {
			s.promised[n] = 4
			s.prepared |= n.set()
			s.found = max(s.found, s.held[n])
		})
		step(s.proposed, func(s *rewriteState) { s.held[n] = 4 })
		for source := range (r.Old & r.New).all() {
			step(r.New.has(n) && takes(s.held[source]), func(s *rewriteState) { s.held[n] = s.held[source] })
		}
	}
	isInterruptible := s.prepared != 0 && !s.proposed && !(^s.failed).hasMajorityOf(r.Old)
	for n := range r.Writers.all() {
		step(isInterruptible && (r.NoPreVote || !s.outvoted.has(n)), func(s *rewriteState) {
			s.starved = s.outvoted.has(n)
			s.outvoted |= n.set()
			s.prepared = 0
			s.found = 0
		})
	}
	step(s.prepared.hasMajorityOf(r.New) && r.Enough(s.prepared, r.Old, r.Old&r.New), func(s *rewriteState) { s.proposed = true })
	return out
}

// synced reports whether each new replica holds what the survivors hold.
func (r Rewrite) synced(s rewriteState) bool {
	for n := range r.New.all() {
		for source := range (r.Old & r.New).all() {
			if s.held[n] < s.held[source] {
				return false
			}
		}
	}
	return true
}
