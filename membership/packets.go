package membership

import (
	"slices"
	"time"
)

// memberlist hides the loss of UDP, because it repeats a failed probe over TCP. And a node whose
// packets arrive while nothing reaches it looks like any node that is down. So the table records
// whose packets arrive.

// missesForNoUDP is how many probes of a node must fail in a row, with no packet from it meanwhile,
// before its UDP counts as lost. Random loss of a fifth of all packets practically never does that.
const missesForNoUDP = 8

// packets is the record of a node's UDP packets since it last came up or went down.
type packets struct {
	misses      int       // probes that have failed since the last packet
	tcpOnly     bool      // the node has answered over TCP after missesForNoUDP of them
	first, last time.Time // when packets arrived; zero if none has
}

// receive records a UDP packet from the process with that boot.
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

// packetFaults returns the lists NoUDP and OneWay of netdiag.Gossip.
func (t *table) packetFaults(timing *Timing) (noUDP, oneWay []string) {
	// A node that looks for this one sends a packet before each connection, which then times out.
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
