package slowness

import (
	"slices"
	"time"
)

// Measurements are what a node knows about its own delays and those of some peers.
type Measurements struct {
	CPU, Store Summary
	// Links has the delays of the round trips to each peer that answers.
	Links []Summary
	// Peers has what those peers have measured of themselves.
	Peers []Delays
}

// Delays returns what the node reports to its peers.
func (m *Measurements) Delays() Delays {
	return Delays{CPU: m.CPU.Mean, Store: m.Store.Mean, Network: m.BestLink().Mean}
}

// BestLink returns the delays that all links have. A slow peer spoils only its own link.
func (m *Measurements) BestLink() Summary {
	if len(m.Links) == 0 {
		return Summary{}
	}
	best := m.Links[0]
	for _, link := range m.Links[1:] {
		best.Mean = min(best.Mean, link.Mean)
		best.LateSeconds = min(best.LateSeconds, link.LateSeconds)
	}
	return best
}

// threshold is what a delay must reach to be evidence.
type threshold struct {
	lateSeconds int
	mean        time.Duration
	storeMean   time.Duration // It replaces mean for the store, whose writes take time even if nothing is wrong.
	ratio       float64       // It applies to the median of the peers.
}

// The gap between the two thresholds keeps a borderline node from changing its state.
var (
	becomesSlow = threshold{lateSeconds: 5, mean: 8 * time.Millisecond, storeMean: 50 * time.Millisecond, ratio: 5}
	staysSlow   = threshold{lateSeconds: 2, mean: 3 * time.Millisecond, storeMean: 20 * time.Millisecond, ratio: 2}
)

// evidence returns the first delay that reaches a threshold. The CPU comes first, because a lack of it
// also delays writes and round trips.
func (m *Measurements) evidence(t threshold) (_ Evidence, found bool) {
	if len(m.Peers) == 0 {
		return Evidence{}, false
	}
	for _, c := range []struct {
		cause  Cause
		own    Summary
		least  time.Duration
		ofPeer func(Delays) time.Duration
	}{
		{CPU, m.CPU, t.mean, func(d Delays) time.Duration { return d.CPU }},
		{Store, m.Store, t.storeMean, func(d Delays) time.Duration { return d.Store }},
		// A peer that lacks CPU answers late, although its own probes may be quick whenever it runs.
		{Network, m.BestLink(), t.mean, func(d Delays) time.Duration { return max(d.Network, d.CPU) }},
	} {
		peers := m.medianOfPeers(c.ofPeer)
		sustained := c.own.LateSeconds >= t.lateSeconds && c.own.Mean >= c.least
		if sustained && float64(c.own.Mean) >= t.ratio*float64(peers) {
			return Evidence{Cause: c.cause, Own: c.own.Mean, Peers: peers}, true
		}
	}
	return Evidence{}, false
}

// medianOfPeers returns the median of one delay, or the higher of the two in the middle.
func (m *Measurements) medianOfPeers(delay func(Delays) time.Duration) time.Duration {
	delays := make([]time.Duration, len(m.Peers))
	for i, peer := range m.Peers {
		delays[i] = delay(peer)
	}
	slices.Sort(delays)
	return delays[len(delays)/2]
}
