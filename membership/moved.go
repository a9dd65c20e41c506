package membership

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// A node that restarts with its store at a new address rejoins its cluster, because machines and pods change
// addresses. A node started on a copy of that store does the same, and is indistinguishable while the original
// is stopped. The pool therefore reports every address change, and package monitor decides whether to warn.

// moveNotice is how long an address change is reported.
const moveNotice = time.Hour

// recordedMove describes a change of this node's address, and when the node started at the new one.
type recordedMove struct {
	netdiag.Move
	at time.Time
	// cluster includes the generation, which changes if a forced removal separates a copy from the other members.
	cluster string
}

// recentMove returns this node's address change if it is recent and happened under the given cluster ID, and
// otherwise the zero value.
func (p *Pool) recentMove(cluster string, now time.Time) netdiag.Move {
	if move := p.move.Load(); move != nil && move.cluster == cluster && now.Sub(move.at) < moveNotice {
		return move.Move
	}
	return netdiag.Move{}
}

// addressToSave returns the address to persist, so that the next run can detect an address change. A randomly
// chosen port is saved as 0.
func (p *Pool) addressToSave() netip.AddrPort {
	if _, port, _ := net.SplitHostPort(p.cfg.Listen); port == "0" && p.cfg.AdvertisePort == 0 {
		return netip.AddrPortFrom(p.net.advertise.Addr(), 0)
	}
	return p.net.advertise
}

// noteMove records and logs an address change if this node's address differs from former, the address at which
// its store was last used by a member.
func (p *Pool) noteMove(former netip.AddrPort) {
	own := p.self.Load().facts
	current := p.net.advertise
	samePort := former.Port() == 0 || former.Port() == current.Port()
	moved := former.IsValid() && (former.Addr() != current.Addr() || !samePort)
	if !moved || !own.mayPersist() || !isAdmitted(own.Cluster) {
		return
	}
	move := netdiag.Move{From: former.String(), To: current.String()}
	if former.Port() == 0 {
		move.From = former.Addr().String()
	}
	p.move.Store(&recordedMove{Move: move, at: time.Now(), cluster: own.Cluster})
	p.log.Info("rejoining the cluster from a new address",
		"name", p.cfg.Name, "old_addr", move.From, "addr", move.To, "cluster", own.Cluster)
}

// hasMoved reports whether a node runs with the same store as before, but at another address.
func hasMoved(before, now *Node) bool {
	return now.mayPersist() && now.Storage != 0 && now.Storage == before.Storage && now.Gossip != before.Gossip
}

// duplicateError builds the ErrDuplicateName for a name conflict that this node has lost. It adds advice if one
// of the two nodes runs on a copy of the other's store.
func (p *Pool) duplicateError(rival *Node) error {
	err := fmt.Errorf("%w: %q is used by this node at %s and by another at %s (peer address %s)",
		ErrDuplicateName, p.cfg.Name, p.Addr(), rival.Gossip, rival.Peer)
	if rival.Storage == 0 || rival.Storage != p.self.Load().facts.Storage {
		return err
	}
	if move := p.move.Load(); move != nil {
		return fmt.Errorf("%w; one of the two stores is a copy of the other, and this one was last used at %s. %s", err, move.From, netdiag.CopyAdvice)
	}
	// No address change was recorded, but this may still be the copy if it has run at this address before.
	return fmt.Errorf("%w; the node at %s runs on a copy of this node's store, or on its original, and is the member now. "+
		"Stop whichever is the copy, and then start the original. %s", err, rival.Gossip, netdiag.CopyAdvice)
}
