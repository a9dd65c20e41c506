package membership

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// memberlist tells a node by UDP that it is suspected, and the node refutes that by UDP. Without UDP, the suspicion
// expires before the next periodic exchange, and a running node is declared down. So the pool exchanges its state with such
// a suspect over TCP: the first exchange delivers the suspicion, and the second brings the refutation.

const (
	// refuteProbes is the number of probe intervals during which a suspect is dialed.
	refuteProbes = 4
	// suspectsPerRound bounds the exchanges in each interval.
	suspectsPerRound = 4
)

// keepRefuting dials the suspects that UDP does not reach, until ctx is canceled.
func (p *Pool) keepRefuting(ctx context.Context, dialer *dialer) {
	interval := p.cfg.Timing.Probe
	for range sleep.Ticks(ctx, interval) {
		suspects := p.table.suspectsWithoutUDP(time.Now().Add(-refuteProbes * interval))
		dialer.dial(sample(suspects, suspectsPerRound))
	}
}

// suspect records that another node has reported the named node as suspect or down.
func (t *table) suspect(name string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.nodes[name]; r != nil {
		r.suspected = now
	}
}

// suspectsWithoutUDP returns the addresses of the nodes that were suspected after a time, and whose packets do not arrive.
func (t *table) suspectsWithoutUDP(after time.Time) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var addrs []string
	for _, r := range t.nodes {
		lacksUDP := r.packets.tcpOnly || r.packets.last.IsZero()
		if r.up && lacksUDP && r.suspected.After(after) {
			addrs = append(addrs, r.node.Gossip)
		}
	}
	return addrs
}
