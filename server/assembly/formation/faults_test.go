package formation

import (
	"net/netip"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

type faultKind string

const (
	// crash kills the process. Its machine refuses connections until it restarts.
	crash faultKind = "crash"
	// powerCut is a crash during which the machine is silent.
	powerCut faultKind = "power cut"
	// diskLoss is a crash after which the store is empty, even if it is durable.
	diskLoss faultKind = "disk loss"
	// terminate sends SIGTERM, so a node with the memory store drains first.
	terminate faultKind = "terminate"
	// partition cuts the machine off from all others.
	partition faultKind = "partition"
	// partitionedCrash is a crash and a quick restart at the beginning of a partition.
	partitionedCrash faultKind = "partitioned crash"
	// pause is like SIGSTOP, except that the timers of the process keep running.
	pause faultKind = "pause"
)

// fault happens to one node. It is skipped if the node is down or stopping by then.
type fault struct {
	kind  faultKind
	node  int
	at    time.Duration
	lasts time.Duration
}

// schedule makes faults happen, with their times counted from now.
func (w *world) schedule(faults []fault) {
	for _, f := range faults {
		w.after(f.at, func() { w.inject(f) })
	}
}

func (w *world) inject(f fault) {
	m := w.machines[f.node-1]
	if m.running == nil || m.stopping() {
		return
	}
	w.event("fault: %s of %s for %v", f.kind, m.name, f.lasts)
	ip := m.ip
	switch f.kind {
	case crash:
		m.kill()
		w.after(f.lasts, m.start)
	case powerCut:
		w.links.setPower(ip, false)
		m.kill()
		w.after(f.lasts, m.start)
	case diskLoss:
		m.kill()
		m.disk = nil
		m.storage = 0
		w.after(f.lasts, m.start)
	case terminate:
		m.terminate(f.lasts)
	case partition:
		w.links.isolate(ip)
		w.after(f.lasts, func() { w.links.reconnect(ip) })
	case partitionedCrash:
		w.links.isolate(ip)
		m.kill()
		w.after(10*ms, m.start)
		w.after(f.lasts, func() { w.links.reconnect(ip) })
	case pause:
		w.net.Pause(ip.String())
		w.after(f.lasts, func() { w.net.Resume(ip.String()) })
	}
}

// links keeps the network's cuts in line with the machines that are without power or isolated.
type links struct {
	net          *simnet.Network
	datagramLoss float64
	addrs        []netip.Addr // holds every address that a machine has had
	unpowered    map[netip.Addr]bool
	isolations   map[netip.Addr]int // counts overlapping faults
}

func newLinks(net *simnet.Network, datagramLoss float64) *links {
	return &links{net: net, datagramLoss: datagramLoss, unpowered: make(map[netip.Addr]bool), isolations: make(map[netip.Addr]int)}
}

func (l *links) setPower(ip netip.Addr, on bool) {
	if !slices.Contains(l.addrs, ip) {
		l.add(ip)
	}
	wasCut := l.cutOff(ip)
	l.unpowered[ip] = !on
	l.update(ip, wasCut)
}

func (l *links) isolate(ip netip.Addr) {
	wasCut := l.cutOff(ip)
	l.isolations[ip]++
	l.update(ip, wasCut)
}

func (l *links) reconnect(ip netip.Addr) {
	wasCut := l.cutOff(ip)
	l.isolations[ip]--
	l.update(ip, wasCut)
}

func (l *links) cutOff(ip netip.Addr) bool { return l.unpowered[ip] || l.isolations[ip] > 0 }

// add applies the existing faults to the links of a new address.
func (l *links) add(ip netip.Addr) {
	for _, other := range l.addrs {
		if l.datagramLoss > 0 {
			l.net.LoseDatagrams(ip.String(), other.String(), l.datagramLoss)
			l.net.LoseDatagrams(other.String(), ip.String(), l.datagramLoss)
		}
		if l.cutOff(other) {
			l.net.Partition(simnet.Stall, []string{ip.String()}, []string{other.String()})
		}
	}
	l.addrs = append(l.addrs, ip)
}

// update cuts or restores the links between an address and those that are not cut off themselves.
func (l *links) update(ip netip.Addr, wasCut bool) {
	if l.cutOff(ip) == wasCut {
		return
	}
	var others []string
	for _, other := range l.addrs {
		if other != ip && !l.cutOff(other) {
			others = append(others, other.String())
		}
	}
	kind := simnet.Stall
	if wasCut {
		kind = simnet.Open
	}
	l.net.Partition(kind, []string{ip.String()}, others)
}
