package membership

import (
	"slices"
	"time"
)

// The table tracks the UDP packets received from each node, to detect two faults that memberlist hides. Blocked
// UDP goes unnoticed because memberlist retries failed probes over TCP. A node that can send but not receive
// looks like any node that is down.

// missesForNoUDP is the number of consecutive failed probes, with no packet received in between, after which
// UDP to a node counts as blocked. Random loss of 20% of the packets almost never reaches it.
const missesForNoUDP = 8

// packets is the record of a node's UDP packets since it last came up or went down.
type packets struct {
	misses      int       // probes that have failed since the last packet
	tcpOnly     bool      // whether the node has answered over TCP after missesForNoUDP failed probes
	first, last time.Time // when packets arrived; zero if none has
}

// receive records a UDP packet from the process with the given boot ID.
func (t *table) receive(boot uint64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byBoot[boot]
	if r == nil {
		return
	}
	r.packets.misses = 0
	r.packets.tcpOnly = false
	r.packets.last = now
	if r.packets.first.IsZero() {
		r.packets.first = now
	}
}

// packetFaults returns the sorted names of the nodes that answer only over TCP (noUDP), and of those whose
// packets arrive although this node cannot reach them (oneWay).
func (t *table) packetFaults(timing *Timing) (noUDP, oneWay []string) {
	// A node that keeps dialing this one sends a UDP packet before each attempt. If the attempts time out, one
	// packet arrives per round.
	round := timing.Stream + timing.Rejoin
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, r := range t.nodes {
		if time.Since(r.packets.last) > 2*round {
			r.packets.first = time.Time{}
		}
		// After a network partition, packets arrive for less than a round before the node is up again.
		keepsSending := !r.packets.first.IsZero() && r.packets.last.Sub(r.packets.first) > round
		// A node that third nodes still reach stays up, but none of its probes is answered.
		neverAnswers := !r.doubt.IsZero() && r.packets.last.Sub(r.doubt) > round
		switch {
		case r.up && r.packets.tcpOnly:
			noUDP = append(noUDP, name)
		case !r.up && keepsSending, r.up && neverAnswers:
			oneWay = append(oneWay, name)
		}
	}
	slices.Sort(noUDP)
	slices.Sort(oneWay)
	return noUDP, oneWay
}
