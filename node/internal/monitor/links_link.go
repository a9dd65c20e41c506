package monitor

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
)

// This file decides from a series of checks whether a link is faulty. A node that has crashed, is
// paused or is partitioned from this one fails its checks too. That is not a fault of the link, so a
// fault needs proof that the node was running between two failed checks.

const (
	// recheckEvery is the interval between checks of a link that may be faulty.
	recheckEvery = 2 * time.Second
	// gossipDelay is how long gossip may take to notice that a node has gone, or has returned.
	gossipDelay = 10 * time.Second
	// suspectDelay is how long a node stays suspect only if third nodes reach it.
	suspectDelay = 15 * time.Second
	// silenceDelay is how long a node may accept connections without answering, as under overload.
	silenceDelay = 15 * time.Second
	// proofAge is how long a sign that a node is running counts.
	proofAge = 30 * time.Second
	// lossesForFault is how many checks in a row must lose a large message.
	lossesForFault = 3
	// jumboEvery is how many checks of a healthy link there are for one with jumbo messages.
	jumboEvery = 6
)

// link is what is known of the way to one process. Its LinkChecker's mutex guards it.
type link struct {
	node   membership.Node // as of the latest view
	wanted bool            // a check is due, whatever the results so far
	busy   bool            // a check is running
	began  time.Time       // when the latest check began
	checks int             // how many have begun
	series series

	running  time.Time // the latest proof that the node was running
	heard    time.Time // when it last checked this node
	loopback bool      // it has said that its peer listener is bound to loopback

	told []netdiag.Fault // what the node has found wrong with its way to this one, until that is logged
}

// series is the latest checks of a link that have all had the same finding.
type series struct {
	finding
	count      int
	firstEnded time.Time
	// proof is the first sign after firstEnded that the node was running, or zero.
	proof time.Time
	// confirmed says that one of the checks began after proof.
	confirmed bool
	// firstMissed and lastMissed are when the node answered although gossip said that it was down.
	firstMissed, lastMissed time.Time
}

// observe takes in what gossip says of the node.
func (l *link) observe(n *membership.Node, now time.Time) {
	wasDown := l.node.Status == membership.Down
	isDown := n.Status == membership.Down
	l.node = *n
	if wasDown != isDown {
		l.wanted = true
	}
	returned := wasDown && !isDown
	patience := gossipDelay
	if n.Status == membership.Suspect {
		patience = suspectDelay
	}
	staysUp := !isDown && now.Sub(l.series.firstEnded) >= patience
	if returned || staysUp {
		l.prove(now)
	}
}

// hear takes in a check that the node has sent.
func (l *link) hear(loopback bool, now time.Time) {
	l.heard = now
	l.loopback = loopback
	l.prove(now)
}

// prove takes in that the node is running.
func (l *link) prove(now time.Time) {
	l.running = now
	if l.series.proof.IsZero() {
		l.series.proof = now
	}
}

func (l *link) isDue(now time.Time) bool {
	mayRun := l.node.Status != membership.Down || now.Sub(l.running) < proofAge
	missedRecently := now.Sub(l.series.lastMissed) < proofAge
	suspicious := (l.series.failed() && mayRun) || missedRecently
	return l.wanted || (suspicious && now.Sub(l.began) >= recheckEvery)
}

// begin returns the next check, which the caller must end.
func (l *link) begin(now time.Time) plan {
	l.wanted = false
	l.busy = true
	l.began = now
	l.checks++
	if l.checks%jumboEvery == 0 || l.series.lostOutbound || l.series.lostInbound {
		return plan{node: l.node, size: jumboMessage}
	}
	return plan{node: l.node, size: largeMessage}
}

// end takes in the result of the check that is running.
func (l *link) end(r result, now time.Time) {
	l.busy = false
	l.told = r.told
	s := &l.series
	if s.count == 0 || s.finding != r.finding {
		*s = series{finding: r.finding, firstEnded: now}
	}
	s.count++
	if !s.proof.IsZero() && !l.began.Before(s.proof) {
		s.confirmed = true
	}
	if r.outcome == netdiag.Answered && l.node.Status == membership.Down {
		if now.Sub(s.lastMissed) >= proofAge {
			s.firstMissed = now
		}
		s.lastMissed = now
	}
}

// faults returns what is wrong between the node called self and this link's node.
func (l *link) faults(self string, gossip *netdiag.Gossip, now time.Time) (faults []netdiag.Fault) {
	other := l.node.Name
	if f, ok := l.addressFault(gossip, now); ok {
		f.From = self
		f.To = other
		faults = append(faults, f)
	}
	if s := &l.series; s.count >= lossesForFault && s.lostOutbound {
		faults = append(faults, netdiag.Fault{Kind: netdiag.LargePackets, From: self, To: other})
	}
	if s := &l.series; s.count >= lossesForFault && s.lostInbound {
		faults = append(faults, netdiag.Fault{Kind: netdiag.LargePackets, From: other, To: self})
	}
	if slices.Contains(gossip.NoUDP, other) {
		faults = append(faults, netdiag.Fault{Kind: netdiag.NoUDP, From: other, To: self})
	}
	return faults
}

// addressFault returns why an address of the node cannot be used although the node is running.
func (l *link) addressFault(gossip *netdiag.Gossip, now time.Time) (netdiag.Fault, bool) {
	s := &l.series
	packetsArrive := slices.Contains(gossip.OneWay, l.node.Name)
	mayBeOverload := s.outcome == netdiag.Silent && now.Sub(s.firstEnded) < silenceDelay
	if s.outcome.Failed() && s.confirmed && !mayBeOverload && now.Sub(l.running) < proofAge {
		return netdiag.Fault{
			Kind: netdiag.PeerAddress, Addr: l.node.Peer, Outcome: s.outcome, Loopback: l.loopback,
			Reverse: (packetsArrive || l.heard.After(s.firstEnded)) && s.outcome == netdiag.Unreachable,
		}, true
	}
	dial := slices.IndexFunc(gossip.Failed, func(d netdiag.FailedDial) bool { return d.Node == l.node.Name })
	if dial >= 0 && s.lastMissed.Sub(s.firstMissed) >= gossipDelay && now.Sub(s.lastMissed) < proofAge {
		return netdiag.Fault{Kind: netdiag.GossipAddress, Addr: l.node.Gossip, Outcome: gossip.Failed[dial].Outcome}, true
	}
	if packetsArrive && s.outcome.Failed() {
		return netdiag.Fault{Kind: netdiag.OneWay, Addr: l.node.Gossip}, true
	}
	return netdiag.Fault{}, false
}
