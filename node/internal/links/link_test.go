package links

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/reach"
	"github.com/thunderdb/thunderdb/membership"
)

// moment is the state of the other node during one second.
type moment struct {
	status membership.Status
	finding
	calls bool // it checks this node
}

// replay runs a link through a minute, and returns the kinds of fault that were reported at any time.
func replay(at func(second int) moment) map[reach.Kind]bool {
	l := &link{wanted: true}
	gossip := &reach.Gossip{Failed: []reach.FailedDial{{Node: "b", Outcome: reach.Unreachable}}}
	seen := map[reach.Kind]bool{}
	for second := range 60 {
		now := time.Unix(int64(1000+second), 0)
		m := at(second)
		l.observe(&membership.Node{Name: "b", Status: m.status}, now)
		if m.calls {
			l.hear(false, now)
		}
		if second%5 == 0 || l.isDue(now) {
			l.begin(now)
			l.end(result{finding: m.finding}, now.Add(time.Millisecond))
		}
		for _, f := range l.faults("a", gossip, now) {
			seen[f.Kind] = true
		}
	}
	return seen
}

func TestAFaultNeedsProofThatTheNodeRuns(t *testing.T) {
	t.Parallel()
	healthy := moment{status: membership.Alive, finding: finding{outcome: reach.Answered}, calls: true}
	// outage returns a node that fails at second 10 and answers again at second 40. Gossip notices both late.
	outage := func(outcome reach.Outcome) func(int) moment {
		return func(second int) moment {
			m := healthy
			if second >= 10 && second < 40 {
				m.outcome = outcome
				m.calls = false
			}
			if second >= 16 && second < 48 {
				m.status = membership.Down
			}
			return m
		}
	}
	always := func(m moment) func(int) moment { return func(int) moment { return m } }
	for name, c := range map[string]struct {
		at   func(second int) moment
		want reach.Kind
	}{
		"healthy":           {at: always(healthy)},
		"crashed":           {at: outage(reach.Refused)},
		"paused":            {at: outage(reach.Silent)},
		"network partition": {at: outage(reach.Unreachable)},
		"two large messages are late": {at: func(second int) moment {
			m := healthy
			m.lostOutbound = second >= 10 && second < 14
			return m
		}},
		"overloaded for ten seconds": {at: func(second int) moment {
			m := healthy
			if second >= 10 && second < 20 {
				m.outcome = reach.Silent
			}
			return m
		}},
		"only gossip works": {always(moment{status: membership.Alive, finding: finding{outcome: reach.Refused}}), reach.PeerAddress},
		"only its own connections work": {
			always(moment{status: membership.Down, finding: finding{outcome: reach.Unreachable}, calls: true}), reach.PeerAddress,
		},
		"only the peer port works": {always(moment{status: membership.Down, finding: healthy.finding}), reach.GossipAddress},
		"large replies are lost": {
			always(moment{status: membership.Alive, finding: finding{outcome: reach.Answered, lostInbound: true}}), reach.LargePackets,
		},
	} {
		seen := replay(c.at)
		if c.want == "" && len(seen) > 0 || c.want != "" && (len(seen) != 1 || !seen[c.want]) {
			t.Errorf("%s: the faults are %v, want %q", name, seen, c.want)
		}
	}
}
