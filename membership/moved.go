package membership

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// A store that starts at a new address rejoins its cluster, because machines and pods change addresses. A copy of a
// store does the same, and cannot be told apart while the original is stopped. So the pool reports every such move.
// Package monitor decides whether that is a warning.

// moveNotice is how long a move is reported.
const moveNotice = time.Hour

// recordedMove is this node's move, and when it started at the new address.
type recordedMove struct {
	netdiag.Move
	at time.Time
	// cluster includes the generation, which changes if a forced removal separates a copy from the other members.
	cluster string
}

// recentMove returns the move to report, or zero.
func (p *Pool) recentMove(cluster string, now time.Time) netdiag.Move {
	if move := p.move.Load(); move != nil && move.cluster == cluster && now.Sub(move.at) < moveNotice {
		return move.Move
	}
	return netdiag.Move{}
}

// addressToSave returns the address that the next start compares with its own. A random port is saved as 0.
func (p *Pool) addressToSave() netip.AddrPort {
	if _, port, _ := net.SplitHostPort(p.cfg.Listen); port == "0" && p.cfg.AdvertisePort == 0 {
		return netip.AddrPortFrom(p.net.advertise.Addr(), 0)
	}
	return p.net.advertise
}

// noteMove records and logs a move if the store was last a member at another address.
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

// duplicateError returns the ErrDuplicateName of a node that yields its name to a rival.
func (p *Pool) duplicateError(rival *Node) error {
	err := fmt.Errorf("%w: %q is used by this node at %s and by another at %s (peer address %s)",
		ErrDuplicateName, p.cfg.Name, p.Addr(), rival.Gossip, rival.Peer)
	if rival.Storage == 0 || rival.Storage != p.self.Load().facts.Storage {
		return err
	}
	if move := p.move.Load(); move != nil {
		return fmt.Errorf("%w; one of the two stores is a copy of the other, and this one was last used at %s. %s", err, move.From, netdiag.CopyAdvice)
	}
	// A copy that has run at its address before does not know that it is one.
	return fmt.Errorf("%w; the node at %s runs on a copy of this node's store, or on its original, and is the member now. "+
		"Stop whichever is the copy, and then start the original. %s", err, rival.Gossip, netdiag.CopyAdvice)
}
