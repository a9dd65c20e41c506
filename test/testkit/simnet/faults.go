package simnet

import (
	"context"
	"slices"
)

// A fault applies to a host or to one direction between two hosts. It affects both open and future
// connections until it is removed.

// Cut is how one direction between two hosts fails.
type Cut int

// The kinds of cut.
const (
	// Open means that the direction works.
	Open Cut = iota
	// Stall silently drops every packet. The bytes of a connection that is still open arrive after Heal.
	Stall
	// Break resets connections, and refuses new ones.
	Break
)

var cutNames = map[Cut]string{Open: "no cut", Stall: "packets are dropped", Break: "connections are reset"}

// Cut makes one direction fail.
func (n *Network) Cut(from, to string, kind Cut) {
	n.trace.Event("fault: %s from %s to %s", cutNames[kind], from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut(from, to, kind)
	n.notifyAll()
}

func (n *Network) cut(from, to string, kind Cut) {
	n.link(from, to).cut = kind
	if kind != Break {
		return
	}
	for p := range n.conns {
		if p.dialed(from, to) || p.dialed(to, from) {
			p.reset()
		}
	}
}

// Partition cuts both directions between hosts of different groups. Earlier cuts remain.
func (n *Network) Partition(kind Cut, groups ...[]string) {
	n.trace.Event("fault: %s between %v", cutNames[kind], groups)
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, group := range groups {
		for _, from := range group {
			for _, to := range slices.Concat(groups[i+1:]...) {
				n.cut(from, to, kind)
				n.cut(to, from, kind)
			}
		}
	}
	n.notifyAll()
}

// RefuseDials resets the connections that one host has opened to another, and refuses new ones, as a
// firewall rule would. Connections that are opened the other way keep working.
func (n *Network) RefuseDials(from, to string) {
	n.trace.Event("fault: connections from %s to %s are refused", from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).refusesDials = true
	for p := range n.conns {
		if p.dialed(from, to) {
			p.reset()
		}
	}
	n.notifyAll()
}

// StallDials silently drops the packets of the connections that one host opens to another.
func (n *Network) StallDials(from, to string) {
	n.trace.Event("fault: connections from %s to %s are dropped", from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).stallsDials = true
	n.notifyAll()
}

// AllowDials ends RefuseDials and StallDials for the connections from some hosts to another.
func (n *Network) AllowDials(from []string, to string) {
	n.trace.Event("fault: connections from %v to %s are allowed", from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range from {
		l := n.link(name, to)
		l.refusesDials = false
		l.stallsDials = false
	}
	n.notifyAll()
}

// LimitPackets makes one direction lose every write of more than so many bytes, as a path with a smaller
// MTU does. The connection stalls there until the limit is lifted with 0.
func (n *Network) LimitPackets(from, to string, bytes int) {
	n.trace.Event("fault: packets from %s to %s are limited to %d bytes", from, to, bytes)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).mtu = bytes
	n.notifyAll()
}

// Heal removes the faults of all directions, except for their Transit.
func (n *Network) Heal() {
	n.trace.Event("fault: all cuts are healed")
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.links {
		*l = link{transit: l.transit}
	}
	n.notifyAll()
}

// Transit sets the latency and loss of one direction, for the packets that are sent from now on.
func (n *Network) Transit(from, to string, t Transit) {
	n.trace.Event("fault: the link from %s to %s has %+v", from, to, t)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).transit = &t
}

// TransitAll sets the latency and loss of all directions, including those of future hosts.
func (n *Network) TransitAll(t Transit) {
	n.trace.Event("fault: all links have %+v", t)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.transit = t
	for _, l := range n.links {
		l.transit = nil
	}
}

// Pause stops a host as SIGSTOP stops a process: it reads and writes nothing. Its connections stay
// open, and new ones are established.
func (n *Network) Pause(name string) {
	n.trace.Event("fault: %s is paused", name)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paused[name] = true
	n.notifyAll()
}

// Resume ends a pause.
func (n *Network) Resume(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.paused[name] {
		n.trace.Event("fault: %s resumes", name)
	}
	delete(n.paused, name)
	n.notifyAll()
}

// Paused reports whether a host is paused.
func (n *Network) Paused(name string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused[name]
}

// AwaitRunning waits until a host is not paused, or returns the error of ctx.
func (n *Network) AwaitRunning(ctx context.Context, name string) error {
	for {
		n.mu.Lock()
		paused := n.paused[name]
		changed := n.changed.next()
		n.mu.Unlock()
		if !paused {
			return nil
		}
		if err := sleepUntil(ctx, never, changed); err != nil {
			return err
		}
	}
}

// Reaches reports whether packets travel both ways between two hosts, neither of which is paused.
func (n *Network) Reaches(a, b string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.paused[a] || n.paused[b] {
		return false
	}
	return n.link(a, b).cut == Open && n.link(b, a).cut == Open
}
