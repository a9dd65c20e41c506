package simnet

import "time"

// Transit is the latency and loss of one direction.
type Transit struct {
	// Delay is how long a packet travels, and Jitter is how much longer it may take. The bytes of a
	// connection always arrive in order.
	Delay, Jitter time.Duration
	// Loss is the share of packets that are lost, from 0 to 1. A connection retransmits them with
	// exponential backoff, and breaks after six losses in a row. A datagram is not retransmitted.
	Loss float64
}

const (
	// firstRetransmission is how much the first loss of a packet delays it.
	firstRetransmission = 200 * time.Millisecond
	// maxTransmissions is how often a packet is sent before its connection breaks.
	maxTransmissions = 6
)

// direction is the way from one host to another.
type direction struct{ from, to string }

// link holds the faults of one direction.
type link struct {
	cut          Cut
	refusesDials bool
	stallsDials  bool
	mtu          int // is 0 if packets of any size pass
	datagramLoss float64
	transit      *Transit // is nil if the network's applies
}

// link returns the faults of a direction.
func (n *Network) link(from, to string) *link {
	key := direction{from, to}
	l := n.links[key]
	if l == nil {
		l = &link{}
		n.links[key] = l
	}
	return l
}

// exceedsMTU reports whether the link drops a packet because of its size.
func (l *link) exceedsMTU(data []byte) bool { return l.mtu > 0 && len(data) > l.mtu }

// transitOf returns the latency and loss that apply to a link.
func (n *Network) transitOf(l *link) Transit {
	if l.transit != nil {
		return *l.transit
	}
	return n.transit
}

// drawDelay returns how long one transmission takes.
func (n *Network) drawDelay(t Transit) time.Duration {
	if t.Jitter <= 0 {
		return t.Delay
	}
	return t.Delay + time.Duration(n.random.Int64N(int64(t.Jitter)))
}

// drawChance returns true with the given probability. It uses no random number if that is 0.
func (n *Network) drawChance(probability float64) bool {
	return probability > 0 && n.random.Float64() < probability
}

// drawDelivery returns how long a connection's next packet takes, including its retransmissions, and
// whether all of them are lost.
func (n *Network) drawDelivery(l *link) (delay time.Duration, lost bool) {
	t := n.transitOf(l)
	delay = n.drawDelay(t)
	backoff := firstRetransmission
	for range maxTransmissions {
		if !n.drawChance(t.Loss) {
			return delay, false
		}
		delay += backoff
		backoff *= 2
	}
	return delay, true
}
