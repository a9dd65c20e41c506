package monitor

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
)

// moment is the state of the other node during one second.
type moment struct {
	status membership.Status
	finding
	calls bool // it checks this node
}

// replay runs a link through a minute, and returns the kinds of fault that were reported at any time.
func replay(at func(second int) moment) map[netdiag.Kind]bool {
	l := &link{wanted: true}
	gossip := &netdiag.Gossip{Failed: []netdiag.FailedDial{{Node: "b", Outcome: netdiag.Unreachable}}}
	seen := map[netdiag.Kind]bool{}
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
	healthy := moment{status: membership.Alive, finding: finding{outcome: netdiag.Answered}, calls: true}
	// outage returns a node that fails at second 10 and answers again at second 40. Gossip notices both late.
	outage := func(outcome netdiag.Outcome) func(int) moment {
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
		want netdiag.Kind
	}{
		"healthy":           {at: always(healthy)},
		"crashed":           {at: outage(netdiag.Refused)},
		"paused":            {at: outage(netdiag.Silent)},
		"network partition": {at: outage(netdiag.Unreachable)},
		"two large messages are late": {at: func(second int) moment {
			m := healthy
			m.lostOutbound = second >= 10 && second < 14
			return m
		}},
		"overloaded for ten seconds": {at: func(second int) moment {
			m := healthy
			if second >= 10 && second < 20 {
				m.outcome = netdiag.Silent
			}
			return m
		}},
		"only gossip works":         {always(moment{status: membership.Alive, finding: finding{outcome: netdiag.Refused}}), netdiag.PeerAddress},
		"only third nodes reach it": {always(moment{status: membership.Suspect, finding: finding{outcome: netdiag.Unreachable}}), netdiag.PeerAddress},
		"only its own connections work": {
			always(moment{status: membership.Down, finding: finding{outcome: netdiag.Unreachable}, calls: true}), netdiag.PeerAddress,
		},
		"only the peer port works": {always(moment{status: membership.Down, finding: healthy.finding}), netdiag.GossipAddress},
		"large replies are lost": {
			always(moment{status: membership.Alive, finding: finding{outcome: netdiag.Answered, lostInbound: true}}), netdiag.LargePackets,
		},
	} {
		seen := replay(c.at)
		if c.want == "" && len(seen) > 0 || c.want != "" && (len(seen) != 1 || !seen[c.want]) {
			t.Errorf("%s: the faults are %v, want %q", name, seen, c.want)
		}
	}
}
