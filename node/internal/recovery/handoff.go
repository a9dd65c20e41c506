package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Handoff prepares the reopened store for this node's successor; see node.Node.Handoff.
func (r *Manager) Handoff(ctx context.Context, cause error, store kv.Store) error {
	meta, ok := store.(kv.Metadata)
	if !ok || Evicts(store) {
		return ResetStore(ctx, store, r.Self.Name, r.Partitions)
	}
	record, err := r.nextQuarantine(cause)
	if err != nil {
		return err
	}
	if r.Witness.Err() != nil {
		if err := r.noteOldCopy(ctx, meta, record.Former); err != nil {
			return err
		}
	}
	// GC thresholds would make the store refuse the old entries that it has lost.
	if err := replica.Reset(ctx, meta); err != nil {
		return fmt.Errorf("quarantine the store: %w", err)
	}
	empty, err := IsEmpty(ctx, store, r.Partitions)
	if err != nil {
		return err
	}
	if err := errors.Join(r.Seeds.Carry(ctx, meta, empty), replica.CarryFlushes(ctx, meta, record.Flushes)); err != nil {
		return err
	}
	// A single node has no other replica to wait for.
	if f := record.Former; f != nil && (errors.Is(cause, ErrResume) || len(f.Members) == 1) {
		record.Storage = f.Storage
		err = errors.Join(f.Replica.restore(ctx, meta), topology.Resume(ctx, meta, f.Ring))
	} else {
		err = kv.SaveJSON(ctx, meta, quarantineName, "the quarantine record", record)
	}
	if err != nil {
		return err
	}
	levels := r.Self.Levels.Levels() // the remaining entries may need them
	return saveIdentity(ctx, meta, Identity{Node: r.Self.Name, Storage: record.Storage, Required: levels.Required, Enabled: levels.Enabled})
}

// noteOldCopy saves that the store is an old copy, and adds to former, which may be nil, what it needs to resume.
func (r *Manager) noteOldCopy(ctx context.Context, meta kv.Metadata, former *formerMember) error {
	err := r.Witness.Save(ctx, meta)
	s := r.Self.Keeper.State()
	if err != nil || former == nil || s == nil {
		return err
	}
	if !s.Confirmed && r.beforeReset == nil {
		r.beforeReset, err = readReplicaState(ctx, meta)
	}
	former.CopyOf = s.Version()
	former.Replica = r.beforeReset
	return err
}

// Evicts reports whether a store is a cache that may drop entries.
func Evicts(store kv.Store) bool {
	evictor, ok := store.(kv.Evictor)
	return ok && evictor.Evicts()
}

// nextQuarantine returns the record for this node's successor.
func (r *Manager) nextQuarantine(cause error) (record quarantineRecord, err error) {
	s := r.Self.Keeper.State()
	switch {
	case r.Self.Keeper.Leftovers() != topology.NoLeftovers:
		record = r.quarantine.quarantineRecord
	case s != nil:
		record.Cluster = s.Cluster()
		record.Flushes = r.Replica.FlushTimes()
		// A copy that knows no other member has missed the ring that its witness is in.
		oldCopy := r.Witness.Err() != nil && len(member.Names(s)) > 1
		knowsRing := oldCopy || errors.Is(cause, ErrLostStore)
		if knowsRing && s.Member(r.Self.ID) != nil && !s.Forgotten(r.Self.ID) {
			record.Former = &formerMember{Storage: r.Self.ID, Members: member.Names(s)}
			record.Former.Ring, err = s.Checkpoint()
		}
	}
	// The successor forgets the ring, but must still be able to say which nodes have the data.
	if s != nil && s.Overtaken == "" && errors.Is(cause, topology.ErrForsaken) {
		record.Holders = member.Names(s)
	}
	record.Format = quarantineFormat
	record.Storage = rand.Uint64()
	return record, err
}
