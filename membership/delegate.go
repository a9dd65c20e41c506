package membership

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// memberlistConfig returns memberlist's LAN defaults with these changes:
//   - Probes are twice as frequent, and the maximum suspicion timeout is 3 times the minimum instead of 6, so a
//     killed node is detected within seconds. Lost UDP packets alone cause no false alarms, because memberlist
//     retries over TCP before it suspects a node.
//   - Push/pull runs every 5 s instead of 30 s, to recover sooner from lost gossip.
//   - A name can be reused as soon as its node is down.
//   - Compression is off, because pools are small and messages are short.
func (p *Pool) memberlistConfig() *memberlist.Config {
	t := &p.cfg.Timing
	c := memberlist.DefaultLANConfig()
	c.Name = p.cfg.Name
	c.Transport = p.net
	c.BindPort = int(p.net.advertise.Port())
	c.AdvertisePort = c.BindPort
	c.ProbeInterval = t.Probe
	c.ProbeTimeout = t.ProbeTimeout
	c.SuspicionMult = p.suspicionProbes(c.SuspicionMult)
	c.SuspicionMaxTimeoutMult = 3
	c.GossipInterval = t.Gossip
	c.PushPullInterval = t.PushPull
	c.TCPTimeout = t.Stream
	c.GossipToTheDeadTime = t.Dead
	c.DeadNodeReclaimTime = time.Nanosecond // 0 would mean never
	c.EnableCompression = false
	c.UDPBufferSize -= stampHead + MaxCluster + sealOverhead
	c.Logger = memberlistLogger(p.log)
	d := (*delegate)(p)
	c.Delegate = d
	c.Events = d
	c.Alive = d
	c.Merge = d
	c.Conflict = d
	c.Ping = d
	// memberlist calls this hook only when a UDP probe goes unanswered, so it serves to detect failed probes.
	// memberlist does not expose its own suspicions: Node.State keeps the value that it had when the node was
	// first seen.
	c.DisableTcpPingsForNode = func(name string) bool {
		p.table.noteMissedProbe(name, time.Now())
		return false
	}
	return c
}

// suspicionProbes returns how many probe intervals a suspect may stay silent, which is normally the argument.
// Tests that relax the time limits and inject no partitions get more. That number is capped, because a node
// whose leave message is lost must still be declared down.
func (p *Pool) suspicionProbes(usual int) int {
	const longest = 60
	if p.cfg.Cut != nil {
		return usual
	}
	probe := p.cfg.Timing.Probe
	relaxed := timelimit.Of(time.Duration(usual) * probe)
	return min(int(relaxed/probe), longest)
}

// delegate implements memberlist's callbacks. memberlist holds its own locks while it calls them, so they must
// not block or call memberlist.
type delegate Pool

var (
	_ memberlist.Delegate         = (*delegate)(nil)
	_ memberlist.EventDelegate    = (*delegate)(nil)
	_ memberlist.AliveDelegate    = (*delegate)(nil)
	_ memberlist.MergeDelegate    = (*delegate)(nil)
	_ memberlist.ConflictDelegate = (*delegate)(nil)
	_ memberlist.PingDelegate     = (*delegate)(nil)
)

// NodeMeta returns this node's encoded metadata. NodeMeta.encode has already enforced the size limit.
func (d *delegate) NodeMeta(int) []byte { return d.self.Load().encoded }

// NotifyJoin records that a node is up.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.markUp(n) }

// NotifyUpdate records a node's new metadata.
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.markUp(n) }

func (d *delegate) markUp(n *memberlist.Node) {
	if n.Name == d.cfg.Name {
		d.gossiped.Store(new(n.Meta))
		return
	}
	facts, err := decodeFacts(n.Meta)
	if err != nil {
		return // NotifyAlive has refused it already
	}
	d.table.markUp(Node{Name: n.Name, Gossip: address(n), NodeMeta: facts}, time.Now())
	sleep.Wake(d.changed)
}

// NotifyLeave records that a node has failed or shut down.
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	d.table.markDown(n.Name, time.Now())
	sleep.Wake(d.changed)
}

// errCrowded is the error for a node that is rejected because the pool is full.
var errCrowded = fmt.Errorf("the gossip pool has reached its limit of %d nodes", maxNodes)

// NotifyAlive rejects a node if its name or metadata is invalid, if the pool is full, or if it is not in this
// cluster. A peer that has only just joined this cluster may still gossip about nodes outside it.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	if err := CheckName(n.Name); err != nil {
		return err
	}
	facts, err := decodeFacts(n.Meta)
	if err != nil {
		return err
	}
	switch {
	case len(n.Meta) > memberlist.MetaMaxSize:
		return ErrTooLong
	case n.Name == d.cfg.Name && facts.Boot == d.self.Load().facts.Boot:
		return nil // The cluster may have changed since NodeMeta, and memberlist cannot run without its own node.
	case !SameCluster(facts.Cluster, d.self.Load().facts.Cluster):
		return ErrForeign
	case !d.table.hasRoom(n.Name):
		return errCrowded
	}
	return nil
}

// NotifyMerge inspects the node list received in a join, whichever side dialed. It rejects the merge if this
// node has not joined yet and another node has its name.
func (d *delegate) NotifyMerge(peers []*memberlist.Node) error {
	met := false
	for _, n := range peers {
		if n.State == memberlist.StateSuspect || n.State == memberlist.StateDead {
			d.table.suspect(n.Name, time.Now())
		}
		if n.State != memberlist.StateAlive && n.State != memberlist.StateSuspect {
			continue
		}
		switch {
		case n.Name != d.cfg.Name:
			met = true
		case d.rival(n) && !d.joined.Load():
			return errNameTaken
		}
	}
	if met {
		// Record the contact only after checking the whole list. Otherwise keepJoining could conclude that the
		// name is free just before a conflict is found.
		d.claims.noteExchange()
	}
	return nil
}

// NotifyConflict records a name conflict if it concerns this node's name.
func (d *delegate) NotifyConflict(_, other *memberlist.Node) {
	if other.Name == d.cfg.Name {
		d.rival(other)
	}
}

// rival reports whether n, which has this node's name, is a different node, and if so records the conflict. An
// entry left by an earlier run at the same address is no conflict, because memberlist supersedes it.
func (d *delegate) rival(n *memberlist.Node) bool {
	facts, err := decodeFacts(n.Meta)
	self := (*Pool)(d)
	if err != nil || facts.Boot == d.self.Load().facts.Boot || address(n) == self.Addr() {
		return false
	}
	d.claims.noteRival(Node{Name: n.Name, Gossip: address(n), NodeMeta: facts})
	return true
}

// NotifyPingComplete records that a node answered a UDP probe.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	d.table.noteResponse(n.Name)
}

// AckPayload implements memberlist.PingDelegate. Acknowledgments carry no payload.
func (d *delegate) AckPayload() []byte { return nil }

// NotifyMsg implements memberlist.Delegate. The pool does not use user messages.
func (d *delegate) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate. The pool has no broadcasts of its own.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate. The pool adds no state to a push/pull.
func (d *delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate. There is no extra state to merge.
func (d *delegate) MergeRemoteState([]byte, bool) {}

// address returns the gossip host:port of a node.
func address(n *memberlist.Node) string { return hostPort(n.Addr, n.Port) }

func hostPort(ip net.IP, port uint16) string {
	addr, _ := netip.AddrFromSlice(ip) // the zero Addr prints as invalid IP
	return netip.AddrPortFrom(addr.Unmap(), port).String()
}
