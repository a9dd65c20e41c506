package slowness

import "time"

// A node may be fast only because it has no work. So each relapse makes its next probation longer.
const (
	firstProbation  = 10 * time.Second
	probationGrowth = 4
	maxProbation    = 10 * time.Minute
	// relapseWithin is how long a node must do its work before its earlier verdicts are forgotten.
	relapseWithin = 5 * time.Minute
)

type state uint8

const (
	healthy state = iota
	slow
	onProbation
)

// Tracker turns a node's measurements into a stable verdict. The zero value is that of a healthy node. It is
// not safe for concurrent use.
type Tracker struct {
	state     state
	since     time.Time // It is when the state last changed.
	evidence  Evidence
	probation time.Duration // It is the length of the current, next or last probation.
}

// Update takes the latest measurements, and returns the verdict, or nil if the node is healthy.
func (t *Tracker) Update(now time.Time, m *Measurements) *Verdict {
	limit := becomesSlow
	if t.state == slow {
		limit = staysSlow
	}
	evidence, found := m.evidence(limit)
	switch {
	case found:
		t.evidence = evidence
		t.enter(slow, now)
	case t.state == slow:
		t.enter(onProbation, now)
	case t.state == onProbation && now.Sub(t.since) >= t.probation:
		t.enter(healthy, now)
	}

	switch t.state {
	case slow:
		return &Verdict{Evidence: t.evidence}
	case onProbation:
		return &Verdict{Evidence: t.evidence, Probation: t.probation - now.Sub(t.since)}
	default:
		return nil
	}
}

// enter is the only function that changes the state.
func (t *Tracker) enter(next state, now time.Time) {
	if next == t.state {
		return
	}
	if t.state == healthy {
		t.probation = t.nextProbation(now)
	}
	t.state = next
	t.since = now
}

// nextProbation returns the probation for a healthy node that becomes slow now.
func (t *Tracker) nextProbation(now time.Time) time.Duration {
	isRelapse := t.probation > 0 && now.Sub(t.since) < relapseWithin
	if isRelapse {
		return min(probationGrowth*t.probation, maxProbation)
	}
	return firstProbation
}
