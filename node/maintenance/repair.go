package maintenance

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// repair keeps this node's partitions alike with their other replicas until ctx
// ends. It begins a round when a change of the ring has ended, for there are other
// replicas then.
func (m *Maintenance) repair(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return m.repairer.Run(ctx) })
	group.Go(func() error {
		for last := uint64(0); ; {
			s, err := m.Ring.Wait(ctx, func(s *topology.State) bool {
				return s.Settled() && s.Confirmed && s.Version() > last
			})
			if err != nil {
				return nil // ctx has ended
			}
			last = s.Version()
			m.repairer.Poke()
		}
	})
	return group.Wait()
}

// Partitions implements antientropy.Work.
func (m *Maintenance) Partitions() []int {
	s := m.Ring.State()
	if s == nil {
		return nil
	}
	var held []int
	for p := range s.Ring.Partitions() {
		if s.Reads(m.cfg.Storage, p) {
			held = append(held, p)
		}
	}
	return held
}

// Pairs implements antientropy.Work. While the ring changes there are none:
// whoever is to hold what is compared for that already.
func (m *Maintenance) Pairs() []antientropy.Pair {
	s := m.Ring.State()
	if s == nil || !s.Confirmed || !s.Settled() {
		return nil
	}
	members := s.Ring.Members()
	shared := make([][]int, len(members))
	for p := range s.Ring.Partitions() {
		replicas := s.Ring.Replicas(p)
		if !slices.Contains(replicas, s.Self) {
			continue
		}
		for _, at := range replicas {
			if at != s.Self {
				shared[at] = append(shared[at], p)
			}
		}
	}
	var pairs []antientropy.Pair
	for at, partitions := range shared {
		if len(partitions) > 0 {
			pairs = append(pairs, antientropy.Pair{
				Remote:     repairTarget{replica.NewRemote(m.Peers, s, &members[at]), m},
				Partitions: partitions,
			})
		}
	}
	return pairs
}

// Refused implements antientropy.Work: what some hold and others refuse is given
// a new stamp, as reads do.
func (m *Maintenance) Refused(ctx context.Context, keys [][]byte) {
	for _, key := range keys {
		if err := m.Coordinator.Settle(ctx, key); err != nil && ctx.Err() == nil {
			m.Logger.Debug("cannot repair a key; will retry", "key", string(key), "error", err)
		}
	}
}
