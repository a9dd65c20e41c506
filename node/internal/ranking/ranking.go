// Package ranking decides how good a choice a member is for a read, or as a coordinator.
//
// [Of] is the rule. It does no I/O and reads no clock. A member has some [Signals], of which a [Purpose] selects those
// that count, and the worst of these gives its [Rank]. A rank changes no quorum, so a wrong one costs only time.
package ranking

// Signals is a set of reasons to avoid a member. Package coordinator collects them.
type Signals uint16

const (
	// ZonePaused means that a read which was forwarded within this node's zone has recently been answered late.
	ZonePaused Signals = 1 << iota
	// Lagging means that a peer has left a call unanswered for long enough to hedge a read.
	Lagging
	// StoreLagging means the same of this node's store.
	StoreLagging
	// Slow means that the member has found itself much slower than its peers.
	Slow
	// Overdue means that its replica has recently kept a read waiting, as a disk does that hangs only for reads.
	Overdue
	// Stalled means that a peer, or this node's store, has not answered for seconds.
	Stalled
	// Unready means that it responds, but may be unable to coordinate. A peer cannot reach a majority, or its clock is too
	// far ahead. This node has not confirmed its ring, is backfilling, or has no space to save its clock.
	Unready
	// Suspect means that a call has given up on a peer, and nothing has arrived from it since.
	Suspect
	// Down means that gossip reports a peer as down, or does not know its store.
	Down
)

// HasAny reports whether s has one of some signals.
func (s Signals) HasAny(of Signals) bool { return s&of != 0 }

// Purpose is what a member is chosen for. Its value is the set of signals that count.
type Purpose Signals

const (
	// ForQuorum orders the peers that a quorum read or a listing asks. A stalled peer only lags, and an unready one still
	// has its replica.
	ForQuorum = Purpose(Lagging | Slow | Overdue | Suspect | Down)
	// ForOwnCopy places this node in that order. Slow does not count, because a slow node would be as slow to ask a peer.
	ForOwnCopy = Purpose(StoreLagging | Overdue)
	// ForDirectRead decides whether a node reads from replicas itself, or forwards to a coordinator, which may have
	// better links. A brief lag is not worth that extra hop.
	ForDirectRead = Purpose(Slow | Overdue | Suspect)
	// ForHolders decides which replicas are asked for an entry's version only if the others show no write quorum.
	// A suspect is not postponed but skipped, when its turn comes.
	ForHolders = Purpose(Slow | Overdue)
	// ForCount decides whether a count that has its majorities waits a moment for a member.
	ForCount = Purpose(Slow | Overdue | Suspect)
	// ForZone decides whether a healthy coordinator is preferred for its zone. That saves only money, so the brief
	// signals that ForCoordinator ignores outweigh it.
	ForZone = Purpose(ZonePaused | Lagging | Overdue)
	// ForCoordinator orders the coordinators of a key. Brief signals would move a key's writes back and forth, and a
	// coordinator whose replica is overdue reads from the others.
	ForCoordinator = Purpose(Slow | Stalled | Unready | Suspect | Down)
	// ForOffer decides whether this node makes offers, which wait for its own store before and after the other replicas.
	ForOffer = ForCoordinator | ForOwnCopy
)

// Counts reports whether one of some signals counts for p.
func (p Purpose) Counts(s Signals) bool { return s.HasAny(Signals(p)) }

// Rank says how good a choice a member is. Lower is better.
type Rank int

const (
	// Healthy is the rank without any signal that counts.
	Healthy Rank = iota
	// Delayed is for a member that is late at the moment.
	Delayed
	// Degraded is for a member that answers, but always slowly.
	Degraded
	// Hanging is for a member whose replica may not answer.
	Hanging
	// Unfit is the worst rank, for the last resort.
	Unfit
)

// Of returns the rank of a member with some signals.
func Of(s Signals, p Purpose) Rank {
	counted := s & Signals(p)
	switch {
	case counted.HasAny(Stalled | Unready | Suspect | Down):
		return Unfit
	case counted.HasAny(Overdue):
		return Hanging
	case counted.HasAny(Slow):
		return Degraded
	case counted.HasAny(ZonePaused | Lagging | StoreLagging):
		return Delayed
	}
	return Healthy
}
