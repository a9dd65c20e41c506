package maintenance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/hints"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Hints end with their process. So a node saves whether it has any: if it had, the next
// process compares its partitions with the other replicas before all is well. See
// Unchecked.

const (
	// hintsName is what is saved of it in the node's store.
	hintsName = "hints"
	// saveHintsEvery is how often it is looked whether that has changed.
	saveHintsEvery = 100 * time.Millisecond
	// fullPause is for how long a member is given no hints that has refused one for want
	// of room.
	fullPause = 10 * time.Second
	// hintedBytes is about how much is given in one call.
	hintedBytes = 1 << 20
)

// loadHints begins without hints, and takes up whether an earlier process had any. Where
// nobody knows, it may have had.
func (m *Maintenance) loadHints(ctx context.Context) error {
	known, had := false, true
	if m.Meta != nil {
		var err error
		if known, err = kv.LoadJSON(ctx, m.Meta, hintsName, "the pending-hints flag", &had); err != nil {
			return err
		}
	}
	m.hinted = had
	if files, err := os.ReadDir(m.cfg.OldHints); err == nil {
		had = known && had || len(files) > 0
		_ = os.RemoveAll(m.cfg.OldHints) // where it stays, the next process looks again
	}
	var lost time.Time
	if had && m.Ring.State() != nil {
		lost = time.Now()
	}
	m.hints = hints.New(lost)
	return nil
}

// saveHints saves whether there are hints, or some were lost, where that has changed.
func (m *Maintenance) saveHints(ctx context.Context) error {
	hinted := m.hints.Count() > 0 || m.Unchecked()
	if m.Meta == nil || hinted == m.hinted {
		return nil
	}
	err := kv.SaveJSON(ctx, m.Meta, hintsName, "the pending-hints flag", hinted)
	if err == nil {
		m.hinted = hinted
	}
	return err
}

// Close saves at the end whether there are hints.
func (m *Maintenance) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := m.saveHints(ctx); err != nil {
		m.Logger.Debug("cannot save the pending-hints flag", "error", err)
	}
}

// Hint keeps in mind that a replica has missed an entry which this node has given to others.
// It never counts as a replica.
func (m *Maintenance) Hint(to *ring.Member, partition int, e *kv.Entry) {
	m.hints.Add(to.Storage, partition, e.Key, e.Version)
}

// Hints returns how many hints there are.
func (m *Maintenance) Hints() int64 { return m.hints.Count() }

// Unchecked reports whether replicas may lack entries that this node has forgotten to have kept
// in mind for them. Comparing all copies finds them.
func (m *Maintenance) Unchecked() bool {
	s, lost := m.Ring.State(), m.hints.Lost()
	if s != nil && s.Merging() {
		return true
	}
	compares := m.repairer != nil && s != nil && s.Ring.Copies() > 1
	unrepaired := compares && !lost.IsZero() && !m.repairer.Stats().Sound.After(lost)
	return unrepaired && !m.HoldsNothing()
}

// replayHints gives members what they have missed, until ctx ends.
func (m *Maintenance) replayHints(ctx context.Context) error {
	tick := time.NewTimer(sleep.Aligned(hintsEvery))
	defer tick.Stop()
	full := map[uint64]time.Time{}
	for {
		m.giveHints(ctx, full)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			tick.Reset(sleep.Aligned(hintsEvery))
		case <-m.woken:
			clear(full) // a member may have space again
		}
	}
}

// giveHints gives the members that are up what they have missed, but those that were
// full a moment ago, which it keeps in full. Hints for identities that are no member any
// more are dropped: whoever holds their partitions now has been compared.
func (m *Maintenance) giveHints(ctx context.Context, full map[uint64]time.Time) {
	targets := m.hints.Targets()
	s := m.Ring.State() // not before: hints are for members of rings that are known
	if s == nil || !s.Confirmed {
		return
	}
	for _, target := range targets {
		to := s.Member(target)
		if to == nil {
			m.hints.Drop(target)
			m.stalls.clear(target)
			continue
		}
		client, err := m.Peers.To(to)
		if err != nil { // it is down, which status reports anyway
			m.stalls.clear(target)
			continue
		}
		if time.Since(full[target]) < fullPause {
			continue
		}
		delete(full, target)
		if err = m.giveHinted(ctx, s, to, client); errors.Is(err, kv.ErrFull) {
			full[target] = time.Now()
		}
		if err != nil {
			m.stalls.pending(target, to.Name, err)
			m.Logger.Debug("hinted handoff failed; will retry", "member", to.Name, "error", err)
		}
	}
}

// giveHinted gives a member what this node holds now of the keys that hints name, until
// all that there were are done.
func (m *Maintenance) giveHinted(ctx context.Context, s *topology.State, to *ring.Member, client *peer.Client) error {
	for began := time.Now(); ; {
		batch := m.hints.Oldest(to.Storage, began)
		if len(batch) == 0 {
			return nil
		}
		m.stalls.pending(to.Storage, to.Name, nil)
		var given []hints.Hint
		var ops []kv.Op
		for size, i := 0, 0; i < len(batch) && size < hintedBytes; i++ {
			e, err := m.Store.Get(ctx, []byte(batch[i].Key), nil)
			switch {
			case errors.Is(err, kv.ErrNotFound), !s.Holds(to.Storage, batch[i].Partition),
				m.Replica.IsDamaged(batch[i].Partition): // Its repair compares all replicas.
				m.hints.Done(to.Storage, batch[i])
				continue
			case err != nil:
				return err
			}
			given, ops = append(given, batch[i]), append(ops, opkind.NewRepair(e))
			size += len(e.Key) + len(e.Value)
		}
		if err := m.give(ctx, s, to, client, given, ops); err != nil {
			return err
		}
		m.stalls.clear(to.Storage)
	}
}

// give gives a member entries that it has missed. Those that it takes are done.
func (m *Maintenance) give(ctx context.Context, s *topology.State, to *ring.Member, client *peer.Client, given []hints.Hint, ops []kv.Op) error {
	if len(ops) == 0 {
		return ctx.Err()
	}
	call := peer.Call{Lane: peer.ReplicaWrites, Ring: s.Version(), Ops: ops, Results: make([]kv.Result, len(ops))}
	if err := client.Do(ctx, &call); err != nil {
		return err
	}
	var fault error
	var rejected []rejection
	var floored [][]byte
	for i, r := range call.Results {
		switch admission.Decode(ops[i].Version, &r) {
		case admission.Evicted:
			rejected = append(rejected, rejection{ops[i].Entry, r.Entry.Version})
		case admission.BelowFloor:
			floored = append(floored, ops[i].Key)
			r.Err = nil // Anti-entropy finds what Spread leaves.
		}
		// What is too large for it is so for ever. It knows now that it lacks that.
		// If its partition is damaged, it will copy all of that.
		if r.Err == nil || errors.Is(r.Err, kv.ErrTooLarge) || errors.Is(r.Err, damage.ErrPartition) {
			m.hints.Done(to.Storage, given[i])
		} else if !errors.Is(fault, kv.ErrFull) {
			fault = fmt.Errorf("send %q to %s: %w", ops[i].Key, to.Name, r.Err)
		}
	}
	m.spread(ctx, floored, false)
	return errors.Join(fault, m.followEvictions(ctx, rejected))
}
