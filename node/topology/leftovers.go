package topology

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Leftovers says what a joining node does with the entries that are already in its store, such
// as those that survived a rollback. They may be the last copy, so only DiscardLeftovers
// deletes them.
type Leftovers int32

// The policies for leftover entries.
const (
	// NoLeftovers is the policy of a node that started with an empty store.
	NoLeftovers Leftovers = iota
	// HoldLeftovers keeps the node from joining or bootstrapping. If a member admits it anyway,
	// the entries are merged.
	HoldLeftovers
	// DiscardLeftovers empties the store once the node has been admitted.
	DiscardLeftovers
	// MergeLeftovers keeps the entries and sends them to their replicas after joining.
	MergeLeftovers
)

// SetLeftovers sets the policy for the entries that are already in the store. It has no effect once this node
// has been admitted.
func (k *Keeper) SetLeftovers(l Leftovers) { k.leftovers.Store(int32(l)) }

// Leftovers returns the policy in effect, which is NoLeftovers once this node has been admitted.
func (k *Keeper) Leftovers() Leftovers {
	if k.hardState().wasMember() {
		return NoLeftovers
	}
	return Leftovers(k.leftovers.Load())
}

// AwaitCluster makes the keeper wait indefinitely for its cluster, instead of returning ErrForsaken or
// bootstrapping a new one. Call it before Run.
func (k *Keeper) AwaitCluster() {
	k.cfg.Founder = false
	k.cfg.FoundingWait = 0
}

// toEmpty returns the partitions to empty before next takes effect, given those that this node
// gains. It schedules a merge in next if the node is admitted with entries that it must keep.
func (k *Keeper) toEmpty(next *hardState, rings []*ring.Ring, gained []int) []int {
	switch policy := k.Leftovers(); {
	case policy == NoLeftovers || !next.takesPart():
	case policy == DiscardLeftovers:
		return allPartitions(k.cfg.Partitions)
	default:
		next.Merge = true
		next.Clean = allPartitions(k.cfg.Partitions)
	}
	forgotten := ringrules.Forgotten(next.newest())
	return slices.DeleteFunc(gained, func(p int) bool {
		_, present := slices.BinarySearch(next.Clean, p)
		return present && (next.Merge || abandoned(p, rings, forgotten))
	})
}

// abandoned reports whether every replica of a partition was force-removed. What a former replica
// has not cleaned up yet is then the last copy.
func abandoned(p int, live []*ring.Ring, forgotten func(storage uint64) bool) bool {
	current := live[len(live)-1].Cluster()
	return live[0].Cluster() != current && !slices.ContainsFunc(live, func(r *ring.Ring) bool {
		return r.Cluster() != current && slices.ContainsFunc(r.Replicas(p), func(at int) bool {
			return !forgotten(r.Members()[at].Storage)
		})
	})
}

func allPartitions(n int) []int {
	all := make([]int, n)
	for p := range all {
		all[p] = p
	}
	return all
}

// Merging reports whether this node has recovered entries that it has yet to reconcile with the
// other replicas.
func (s *State) Merging() bool { return s.hardState.Merge }

// Backfilling reports whether this node has resumed from a [State.Checkpoint], and must copy the newer entries of the
// other replicas before it counts toward a quorum.
func (s *State) Backfilling() bool { return s.hardState.Backfill }

// EndBackfill durably records that this node has caught up with the other replicas, which clears
// [State.Backfilling].
func (k *Keeper) EndBackfill(ctx context.Context) error {
	return k.update(ctx, func(h *hardState) error {
		h.Backfill = false
		return nil
	})
}

// Intact reports whether the healthy members form a majority, and together have every acknowledged write.
func (s *State) Intact(healthy func(*ring.Member) bool) bool {
	usable := map[uint64]bool{}
	for _, r := range s.Live {
		for _, m := range r.Members() {
			usable[m.Storage] = healthy(&m) && !s.Forgotten(m.Storage)
		}
	}
	return ringrules.Majority(&ring.Record{Members: s.Ring.Members()}, func(m ring.Member) bool { return usable[m.Storage] }) &&
		ringrules.KeepsReadQuorums(s.Live, func(storage uint64) bool { return !usable[storage] })
}

// Checkpoint encodes this node's ring state, including its votes and progress, for [Resume].
// It must be taken after the keeper has stopped.
func (s *State) Checkpoint() (json.RawMessage, error) {
	h := s.hardState.clone()
	// The store may be from before a rebalance, and hold partitions that have moved since.
	h.Clean = cleanAfter(h, s.Live, allPartitions(s.Ring.Partitions()))
	h.Merge = true
	h.Backfill = !s.Settled() || s.Ring.Copies() > 1
	return h.encode()
}

// Resume saves a checkpoint as the store's ring state. A keeper with the same storage ID
// continues from it and breaks no promise about the ring, although the store may have lost writes.
func Resume(ctx context.Context, meta kv.Metadata, checkpoint json.RawMessage) error {
	if err := meta.SaveMeta(ctx, savedName, checkpoint); err != nil {
		return fmt.Errorf("save the ring: %w", err)
	}
	return nil
}
