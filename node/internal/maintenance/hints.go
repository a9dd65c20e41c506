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
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/hints"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Hints are lost when the process exits, so the node persists a flag that says whether it has any. If the flag
// is set at startup, the replicas count as unchecked until a full anti-entropy round succeeds; see Unchecked.

const (
	// hintsName is the metadata key of the pending-hints flag.
	hintsName = "hints"
	// saveHintsEvery is how often the flag is checked for changes.
	saveHintsEvery = 100 * time.Millisecond
	// fullPause is how long hinted handoff skips a member after it has reported a full store.
	fullPause = 10 * time.Second
	// hintedBytes is the approximate size limit for the entries sent in one call.
	hintedBytes = 1 << 20
)

// loadHints creates an empty hint log, and records whether the previous process lost any hints. If that is
// unknown, it assumes so.
func (m *Maintenance) loadHints(ctx context.Context) error {
	known := false
	had := true
	if m.Meta != nil {
		var err error
		if known, err = kv.LoadJSON(ctx, m.Meta, hintsName, "the pending-hints flag", &had); err != nil {
			return err
		}
	}
	m.hinted = had
	if files, err := os.ReadDir(m.cfg.OldHints); err == nil {
		had = (known && had) || len(files) > 0
		_ = os.RemoveAll(m.cfg.OldHints) // If this fails, the next process tries again.
	}
	var lost time.Time
	if had && m.Ring.State() != nil {
		lost = time.Now()
	}
	m.hints = hints.New(lost)
	return nil
}

// saveHints saves the pending-hints flag if it has changed. The flag is set while there are hints, or lost
// hints that anti-entropy has not yet made up for.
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

// Close saves the pending-hints flag one last time. Call it at shutdown.
func (m *Maintenance) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := m.saveHints(ctx); err != nil {
		m.Logger.Debug("cannot save the pending-hints flag", "error", err)
	}
}

// Hint records that a replica has missed an entry, so that the entry is sent to it later. A hint never counts
// toward a quorum.
func (m *Maintenance) Hint(to *ring.Member, partition int, e *kv.Entry) {
	m.hints.Add(to.Storage, partition, e.Key, e.Version)
}

// Hints returns how many hints there are.
func (m *Maintenance) Hints() int64 { return m.hints.Count() }

// Unchecked reports whether replicas may be missing writes for which this node has no hints: hints were lost
// and no full anti-entropy round has succeeded since, or this node has recovered entries that it has yet to
// reconcile with the other replicas.
func (m *Maintenance) Unchecked() bool {
	s := m.Ring.State()
	lost := m.hints.Lost()
	if s != nil && s.Merging() {
		return true
	}
	compares := m.repairer != nil && s != nil && s.Ring.Copies() > 1
	unrepaired := compares && !lost.IsZero() && !m.repairer.Stats().Sound.After(lost)
	return unrepaired && !m.HoldsNothing()
}

// replayHints delivers hints periodically and after Wake, until ctx is done.
func (m *Maintenance) replayHints(ctx context.Context) error {
	tick := time.NewTimer(sleep.Aligned(hintsEvery))
	defer tick.Stop()
	full := map[uint64]time.Time{}
	for {
		m.deliverHints(ctx, full)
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

// deliverHints delivers hints to the members that are up. It records in full when a member reports a full store,
// and skips that member for fullPause. It drops hints for former members, because the rebalance has copied
// their partitions to the new replicas.
func (m *Maintenance) deliverHints(ctx context.Context, full map[uint64]time.Time) {
	targets := m.hints.Targets()
	s := m.Ring.State() // Read it after Targets, so that a new member is not mistaken for a removed one.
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
		if err = m.deliverHintsTo(ctx, s, to, client); errors.Is(err, kv.ErrFull) {
			full[target] = time.Now()
		}
		if err != nil {
			m.stalls.pending(target, to.Name, err)
			m.Logger.Debug("hinted handoff failed; will retry", "member", to.Name, "error", err)
		}
	}
}

// deliverHintsTo sends a member this node's current entries for the hinted keys, in batches. It stops once all
// hints from before the call are delivered, or at the first error.
func (m *Maintenance) deliverHintsTo(ctx context.Context, s *topology.State, to *ring.Member, client *peer.Client) error {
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
			given = append(given, batch[i])
			ops = append(ops, opkind.NewRepair(e))
			size += len(e.Key) + len(e.Value)
		}
		if err := m.sendHintBatch(ctx, s, to, client, given, ops); err != nil {
			return err
		}
		m.stalls.clear(to.Storage)
	}
}

// sendHintBatch sends one batch of hinted entries to a member, and removes the hints that need no retry.
func (m *Maintenance) sendHintBatch(ctx context.Context, s *topology.State, to *ring.Member, client *peer.Client, given []hints.Hint, ops []kv.Op) error {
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
		// Retrying an oversized entry cannot succeed, and the member has now recorded that it is missing
		// writes. A damaged partition will be copied in full anyway.
		if r.Err == nil || errors.Is(r.Err, kv.ErrTooLarge) || errors.Is(r.Err, damage.ErrPartition) {
			m.hints.Done(to.Storage, given[i])
		} else if !errors.Is(fault, kv.ErrFull) {
			fault = fmt.Errorf("send %q to %s: %w", ops[i].Key, to.Name, r.Err)
		}
	}
	m.spread(ctx, floored, false)
	return errors.Join(fault, m.followEvictions(ctx, rejected))
}
