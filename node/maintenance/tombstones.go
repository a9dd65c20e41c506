package maintenance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// How tombstones are dropped, so that nothing deleted comes back:
//
//  1. The owner of a partition has it done, while one ring version is live, with
//     what was deleted, or has expired, longer ago than the grace.
//  2. All replicas have to be there, and to hold the same of the partition. A
//     replica that is away keeps the tombstones, of whose keys it may hold more.
//  3. All raise the GC threshold of the partition: from then on they refuse what is
//     older and unknown to them, or known as dead before, however long it was on
//     its way. They save that before anything is dropped. It is part of what is
//     handed over with a partition.
//  4. Each drops exactly the versions that the owner has found. What fails is
//     found to differ, and comes back to all, as a tombstone.

const (
	// DefaultGrace is Config.TombstoneGrace where nobody has set it. It is longer than hints are kept.
	DefaultGrace = 4 * time.Hour
	// graceParts is how often tombstones are looked for in a grace.
	graceParts = 8
	// droppedAtOnce is how many partitions are looked at together.
	droppedAtOnce = 64
	// MaxDropped is how many tombstones of each partition are looked at together.
	MaxDropped = 128
	// askedAtOnce is how many members are asked at once.
	askedAtOnce = 64
	// dropPatience is how long other replicas have to answer.
	dropPatience = 5 * time.Second
)

// DropTombstones drops those that nobody needs any more in the partitions that this node owns, as
// of now in Unix milliseconds. Its error is that of its own store.
func (m *Maintenance) DropTombstones(ctx context.Context, now int64) error {
	before := now - m.cfg.TombstoneGrace.Milliseconds()
	if c, ok := m.Store.(kv.Counter); ok {
		if st := c.Stats(before); st.Entries == st.Keys {
			return nil // there are none
		}
	}
	all := make([]int, m.cfg.Partitions)
	for p := range all {
		all[p] = p
	}
	var errs []error
	for chunk := range slices.Chunk(all, droppedAtOnce) {
		for len(chunk) > 0 && ctx.Err() == nil {
			var err error
			if chunk, err = m.dropIn(ctx, chunk, before); err != nil {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// dropIn drops some tombstones of partitions that are from before a Unix
// millisecond, and returns the partitions that have more.
func (m *Maintenance) dropIn(ctx context.Context, partitions []int, before int64) (more []int, err error) {
	s := m.Ring.State()
	if s == nil || m.Coordinator.TakesPart() != nil || !s.Settled() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*dropPatience)
	defer cancel()
	same, held, err := m.sameEverywhere(ctx, s, m.droppable(s, partitions))
	if err != nil {
		return nil, err
	}
	found, more, err := m.tombstones(ctx, same, before)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	same = slices.Sorted(maps.Keys(found))
	now, err := m.Replica.Local(false).Digests(ctx, same)
	if err != nil {
		return nil, err
	}
	for i, p := range same {
		if was := held[p]; !was.Alike(&now[i]) {
			delete(found, p) // some of it may be here only
		}
	}
	pinned := m.Ring.Acquire() // reads stay with this ring meanwhile
	defer pinned.Release()
	if pinned.Version() != s.Version() || !pinned.Settled() {
		return nil, nil
	}
	raised, err := m.raiseEverywhere(ctx, s, slices.Sorted(maps.Keys(found)), kv.Reading(before))
	if err != nil {
		return nil, err
	}
	var refs []kv.Ref
	for _, p := range raised {
		refs = append(refs, found[p]...)
	}
	if len(refs) == 0 {
		return nil, nil
	}
	dropped := m.Coordinator.Purge(ctx, s, refs)
	m.Logger.Debug("tombstones were dropped", "dropped", dropped, "tried", len(refs))
	if dropped == 0 {
		return nil, nil // or it would never end
	}
	return more, nil
}

// droppable returns those of the partitions that this node owns, and all of whose
// replicas can be reached.
func (m *Maintenance) droppable(s *topology.State, partitions []int) (out []int) {
	members := s.Ring.Members()
	for _, p := range partitions {
		replicas := s.Ring.Replicas(p)
		if replicas[0] == s.Self && !slices.ContainsFunc(replicas[1:], func(at int) bool {
			_, err := m.Peers.To(&members[at])
			return err != nil
		}) {
			out = append(out, p)
		}
	}
	return out
}

// others returns the partitions to which all of their other replicas say yes. Each
// is asked about those that it holds.
func (m *Maintenance) others(s *topology.State, partitions []int, ask func(m *ring.Member, partitions []int) (yes []int)) []int {
	members := s.Ring.Members()
	of := make([][]int, len(members))
	for _, p := range partitions {
		for _, at := range s.Ring.Replicas(p) {
			of[at] = append(of[at], p)
		}
	}
	said := make([][]int, len(members))
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for at := range members {
		if at != s.Self && len(of[at]) > 0 {
			asking.Go(func() error {
				said[at] = ask(&members[at], of[at])
				return nil
			})
		}
	}
	_ = asking.Wait()
	count := map[int]int{}
	for _, p := range slices.Concat(said...) {
		count[p]++
	}
	return slices.DeleteFunc(partitions, func(p int) bool { return count[p] < len(s.Ring.Replicas(p))-1 })
}

// sameEverywhere returns the partitions of which all replicas hold the same, and
// what this node holds.
func (m *Maintenance) sameEverywhere(
	ctx context.Context, s *topology.State, partitions []int,
) (same []int, held map[int]antientropy.Digest, err error) {
	own, err := m.Replica.Local(false).Digests(ctx, partitions)
	if err != nil {
		return nil, nil, err
	}
	held = make(map[int]antientropy.Digest, len(own))
	for i, p := range partitions {
		held[p] = own[i]
	}
	ctx, cancel := context.WithTimeout(ctx, dropPatience)
	defer cancel()
	same = m.others(s, partitions, func(to *ring.Member, partitions []int) (yes []int) {
		digests, err := replica.NewRemote(m.Peers, s, to).Digests(ctx, partitions)
		if err != nil || len(digests) != len(partitions) {
			return nil
		}
		for i, p := range partitions {
			if mine := held[p]; mine.Alike(&digests[i]) {
				yes = append(yes, p)
			}
		}
		return yes
	})
	return same, held, nil
}

// tombstones returns by partition this node's tombstones that are from before a Unix
// millisecond, and which partitions have more.
func (m *Maintenance) tombstones(ctx context.Context, partitions []int, before int64) (found map[int][]kv.Ref, more []int, err error) {
	found = map[int][]kv.Ref{}
	threshold := kv.Reading(before)
	scanner := m.Store.(kv.Scanner)
	occupied, err := kv.Occupied(ctx, scanner, partitions)
	if err != nil {
		return nil, nil, fmt.Errorf("look for tombstones: %w", err)
	}
	for _, p := range occupied {
		err := scanner.Scan(ctx, p, nil, func(e *kv.Entry) bool {
			if e.Version.Time >= threshold || e.Live(before) || e.Expires >= before {
				return true
			}
			if len(found[p]) == MaxDropped {
				more = append(more, p)
				return false
			}
			found[p] = append(found[p], kv.Ref{Key: bytes.Clone(e.Key), Version: e.Version})
			return true
		})
		if err != nil {
			return nil, nil, fmt.Errorf("look for tombstones: %w", err)
		}
	}
	return found, more, nil
}

// raiseEverywhere has all replicas raise the GC thresholds of partitions to the time of a
// version, this node last, and returns the partitions of which all have.
func (m *Maintenance) raiseEverywhere(ctx context.Context, s *topology.State, partitions []int, time uint64) ([]int, error) {
	ctx, cancel := context.WithTimeout(ctx, dropPatience)
	defer cancel()
	raised := m.others(s, partitions, func(to *ring.Member, partitions []int) []int {
		if replica.NewRemote(m.Peers, s, to).RaiseThresholds(ctx, time, partitions) != nil {
			return nil
		}
		return partitions
	})
	if len(raised) == 0 {
		return nil, nil
	}
	return raised, m.Replica.RaiseThresholds(ctx, s.Version(), time, raised)
}
