package slowness

import (
	"cmp"
	"slices"
	"time"
)

// Measurements are what a node knows about its own delays and those of some peers.
type Measurements struct {
	CPU, Store Summary
	Usage      CPUUsage
	// LongWork is set if the node has had a long task, which takes all the CPU that the machine gives it.
	LongWork bool
	// Links has the delays of the round trips to each peer that answers.
	Links []Summary
	// RoundTrips has the mean round trip to each of them.
	RoundTrips []time.Duration
	// Peers has what those peers have measured of themselves.
	Peers []Delays
}

// CPUUsage is how many CPUs a process has used on average in the last [Window], and how many it may use.
type CPUUsage struct{ Used, Limit float64 }

// Delays returns what the node reports to its peers.
func (m *Measurements) Delays() Delays {
	return Delays{CPU: m.CPU.Mean, Store: m.Store.Mean, Network: m.BestLink().Mean, RoundTrip: m.bestRoundTrip(), CPULimit: m.Usage.Limit}
}

func (m *Measurements) bestRoundTrip() time.Duration {
	if len(m.RoundTrips) == 0 {
		return 0
	}
	return slices.Min(m.RoundTrips)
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
	saturated := m.saturated()
	for _, c := range []struct {
		cause   Cause
		own     Summary
		least   time.Duration
		excused bool
		ofPeer  func(Delays) time.Duration
	}{
		{CPU, m.CPU, t.mean, saturated, func(d Delays) time.Duration { return d.CPU }},
		{Store, m.Store, t.storeMean, saturated && m.Store.Mean < cpuWaitsPerWrite*m.CPU.Mean, func(d Delays) time.Duration { return d.Store }},
		// A peer that lacks CPU answers late, although its own probes may be quick whenever it runs.
		{Network, m.BestLink(), t.mean, saturated || m.asNearAsPeers(), func(d Delays) time.Duration { return max(d.Network, d.CPU) }},
	} {
		peers := median(m.Peers, c.ofPeer)
		sustained := c.own.LateSeconds >= t.lateSeconds && c.own.Mean >= c.least
		if sustained && !c.excused && float64(c.own.Mean) >= t.ratio*float64(peers) {
			return Evidence{Cause: c.cause, Own: c.own.Mean, Peers: peers}, true
		}
	}
	return Evidence{}, false
}

const (
	// busyShare is the share of its CPU limit above which a node is busy rather than starved. It is low because
	// a burst may fill only part of the window, and other processes may share the machine.
	busyShare = 0.2
	// cpuWaitsPerWrite is about how often a durable write may have to wait for a CPU.
	cpuWaitsPerWrite = 8
)

// saturated reports whether the node waits for a CPU because of its own work, which would saturate a peer too.
// Moving that work would only add the cost of a failover.
func (m *Measurements) saturated() bool {
	waits := m.CPU.LateSeconds >= staysSlow.lateSeconds
	busy := m.LongWork || m.Usage.Used > busyShare*m.Usage.Limit
	peerLimit := median(m.Peers, func(d Delays) float64 { return d.CPULimit })
	mayBeUndersized := 2*m.Usage.Limit <= peerLimit
	return waits && busy && !mayBeUndersized
}

// asNearAsPeers reports whether the peers' round trips take about as long as this node's. They may report no
// delay nevertheless, if they have never seen the network faster.
func (m *Measurements) asNearAsPeers() bool {
	peers := median(m.Peers, func(d Delays) time.Duration { return d.RoundTrip })
	return peers > 0 && m.bestRoundTrip()-peers < m.BestLink().Mean/2
}

// median returns the median of one figure of the peers, or the higher of the two in the middle.
func median[T cmp.Ordered](peers []Delays, figure func(Delays) T) T {
	figures := make([]T, len(peers))
	for i, peer := range peers {
		figures[i] = figure(peer)
	}
	slices.Sort(figures)
	return figures[len(figures)/2]
}
