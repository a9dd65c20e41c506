package slowness

import (
	"testing"
	"time"
)

const ms = time.Millisecond

func TestEvidence(t *testing.T) {
	t.Parallel()
	late := Summary{Mean: 100 * ms, LateSeconds: 8}
	fast := Delays{CPU: ms, Store: ms, Network: ms}
	fastPeers := []Delays{fast, fast}
	for name, test := range map[string]struct {
		Measurements
		want Cause
	}{
		"a slow disk":                   {Measurements{Store: late, Peers: fastPeers}, Store},
		"all links are late":            {Measurements{Links: []Summary{late, late}, Peers: fastPeers}, Network},
		"a lack of CPU delays all":      {Measurements{CPU: late, Store: late, Links: []Summary{late}, Peers: fastPeers}, CPU},
		"one of three peers is as slow": {Measurements{Store: late, Peers: []Delays{fast, {Store: 100 * ms}, fast}}, Store},
		"one of two peers is as slow":   {Measurements{Store: late, Peers: []Delays{{Store: 100 * ms}, fast}}, ""},
		"only one link is late":         {Measurements{Links: []Summary{late, {}}, Peers: fastPeers}, ""},
		"the only peer lacks CPU":       {Measurements{Links: []Summary{late}, Peers: []Delays{{CPU: 100 * ms}}}, ""},
		"all nodes are busy":            {Measurements{CPU: late, Peers: []Delays{{CPU: 30 * ms}, {CPU: 25 * ms}}}, ""},
		"one long pause":                {Measurements{CPU: Summary{Mean: time.Second, LateSeconds: 1}, Peers: fastPeers}, ""},
		"rare short delays":             {Measurements{CPU: Summary{Mean: 6 * ms, LateSeconds: 8}, Peers: fastPeers}, ""},
		"a busy disk":                   {Measurements{Store: Summary{Mean: 35 * ms, LateSeconds: 8}, Peers: fastPeers}, ""},
		"no peer answers":               {Measurements{CPU: late}, ""},
	} {
		if got, found := test.evidence(becomesSlow); got.Cause != test.want || found != (test.want != "") {
			t.Errorf("%s: got %+v, want the cause %q", name, got, test.want)
		}
	}
}

func TestOwnLoadIsNoEvidence(t *testing.T) {
	t.Parallel()
	late := Summary{Mean: 100 * ms, LateSeconds: 8}
	veryLate := Summary{Mean: time.Second, LateSeconds: 8}
	busy := CPUUsage{Used: 1.8, Limit: 2}
	for name, test := range map[string]struct {
		Measurements
		want Cause
	}{
		"saturated":                   {Measurements{Usage: busy, CPU: late, Store: late, Links: []Summary{late}}, ""},
		"starved by other processes":  {Measurements{Usage: CPUUsage{Used: 0.2, Limit: 2}, CPU: late}, CPU},
		"long work on a busy machine": {Measurements{Usage: CPUUsage{Used: 0.2, Limit: 2}, LongWork: true, CPU: late}, ""},
		"long work, with a slow disk": {Measurements{Usage: CPUUsage{Limit: 2}, LongWork: true, CPU: late, Store: veryLate}, Store},
		"a lower limit than its peer": {Measurements{Usage: CPUUsage{Used: 0.5, Limit: 0.5}, CPU: late}, CPU},
		"saturated, with a slow disk": {Measurements{Usage: busy, CPU: late, Store: veryLate}, Store},
		"busy, with a bad network":    {Measurements{Usage: busy, Links: []Summary{late}}, Network},
	} {
		test.Peers = []Delays{{CPU: ms, Store: ms, Network: ms, CPULimit: 2}}
		if got, _ := test.evidence(becomesSlow); got.Cause != test.want {
			t.Errorf("%s: got %+v, want the cause %q", name, got, test.want)
		}
	}
}

func TestNetworkDelayCountsOnlyIfThePeersAreFaster(t *testing.T) {
	t.Parallel()
	for ofPeers, want := range map[time.Duration]Cause{0: Network, 30 * ms: Network, 150 * ms: ""} {
		m := Measurements{
			Links:      []Summary{{Mean: 100 * ms, LateSeconds: 8}},
			RoundTrips: []time.Duration{160 * ms},
			Peers:      []Delays{{RoundTrip: ofPeers}},
		}
		if got, _ := m.evidence(becomesSlow); got.Cause != want {
			t.Errorf("with %v on the peers: got %+v, want the cause %q", ofPeers, got, want)
		}
	}
}
