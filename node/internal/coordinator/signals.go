package coordinator

import (
	"time"

	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// Rank returns how good a choice a member, which may be this node, is for a purpose at the moment.
func (t *Transport) Rank(m *ring.Member, purpose ranking.Purpose) ranking.Rank {
	if m.Storage == t.id {
		return t.OwnRank(purpose)
	}
	signals, _ := t.signalsOf(m, time.Now()) // The signal Down stands for the error.
	return ranking.Of(signals, purpose)
}

// OwnRank is Rank for this node.
func (t *Transport) OwnRank(purpose ranking.Purpose) ranking.Rank {
	signals := t.ownSignals()
	if purpose.Counts(ranking.Overdue | ranking.ZonePaused) { // Reading the clock would add a tenth to a local read.
		signals |= t.pastReadSignals(t.id, time.Now())
	}
	return ranking.Of(signals, purpose)
}

// signalsOf collects the signals of a member. If it is down, the error says why.
func (t *Transport) signalsOf(m *ring.Member, now time.Time) (ranking.Signals, error) {
	signals := t.pastReadSignals(m.Storage, now)
	if m.Storage == t.id {
		return signals | t.ownSignals(), nil
	}
	client, err := t.peers.To(m)
	if err != nil {
		return signals | ranking.Down, err
	}
	return signals | peerSignals(client, now), nil
}

// pastReadSignals returns the signals that earlier reads have left for a member.
func (t *Transport) pastReadSignals(storage uint64, now time.Time) ranking.Signals {
	return signalIf(ranking.Overdue, t.overdue.has(storage, now)) | signalIf(ranking.ZonePaused, t.zonePause.Load() > 0)
}

func (t *Transport) ownSignals() ranking.Signals {
	s := t.keeper.State()
	silent := t.stall.Silent()
	return signalIf(ranking.StoreLagging, silent > hedgeAfter) |
		signalIf(ranking.Slow, t.peers.Slowness() != nil) |
		signalIf(ranking.Stalled, silent >= replica.Silence) |
		signalIf(ranking.Unready, !s.Confirmed || s.Backfilling() || t.clock.Full() != nil)
}

func peerSignals(client *peer.Client, now time.Time) ranking.Signals {
	silent := client.Silent(now)
	return signalIf(ranking.Lagging, silent > hedgeAfter) |
		signalIf(ranking.Slow, client.Slow()) |
		signalIf(ranking.Stalled, silent >= replica.Silence) |
		signalIf(ranking.Unready, client.Ahead() || client.CutOff()) |
		signalIf(ranking.Suspect, client.Suspect(now))
}

func signalIf(signal ranking.Signals, holds bool) ranking.Signals {
	if holds {
		return signal
	}
	return 0
}

// suspects reports whether a member has recently stopped responding.
func (t *Transport) suspects(m *ring.Member) bool {
	if m.Storage == t.id {
		return false
	}
	client, err := t.peers.To(m)
	return err == nil && client.Suspect(time.Now())
}

// NoteOverdue records that a member's replica has kept a request waiting that others could serve; see overdue.go.
func (t *Transport) NoteOverdue(m *ring.Member) { t.overdue.add(m.Storage, time.Now()) }

// isOverdue reports whether a member's replica has recently kept a read waiting; see overdue.go.
func (t *Transport) isOverdue(m *ring.Member) bool { return t.overdue.has(m.Storage, time.Now()) }

// lags reports whether a peer has recently been slow to answer.
func (t *Transport) lags(m *ring.Member) bool {
	signals, _ := t.signalsOf(m, time.Now()) // A peer that is down does not lag.
	return signals.HasAny(ranking.Lagging)
}
