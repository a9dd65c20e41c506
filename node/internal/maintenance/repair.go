package maintenance

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// repair runs anti-entropy until ctx is cancelled. When a rebalance completes, it repairs the
// partitions that have moved, or all of them if a repair was deferred or has failed.
func (m *Maintenance) repair(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return m.repairer.Run(ctx) })
	group.Go(func() error {
		var last *ring.Ring
		for failed := uint64(0); ; {
			s, err := m.Ring.Wait(ctx, func(s *topology.State) bool {
				return repairable(s) && (last == nil || s.Version() > last.Version())
			})
			if err != nil {
				return nil // ctx has ended
			}
			if now := m.repairer.Stats().Failed; m.deferred.Swap(false) || last == nil || now > failed {
				failed = now
				m.repairer.Poke()
			} else if moved := slices.DeleteFunc(m.Partitions(), func(p int) bool { return s.Ring.SameReplicas(last, p) }); len(moved) > 0 {
				m.repairer.Poke(moved...)
			}
			last = s.Ring
		}
	})
	return group.Wait()
}

func repairable(s *topology.State) bool {
	return s != nil && s.Confirmed && s.Settled() && !s.Backfilling()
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

// HoldsNothing reports whether this node is a replica of no partition, and is not about to become one. It then
// has nothing to compare, so no round of repair can show that it is complete.
func (m *Maintenance) HoldsNothing() bool {
	s := m.Ring.State()
	if !repairable(s) {
		return false
	}
	for p := range s.Ring.Partitions() {
		if slices.Contains(s.Ring.Replicas(p), s.Self) {
			return false
		}
	}
	return true
}

// Pairs implements antientropy.Work. It returns nil during a rebalance, which compares the replicas itself.
func (m *Maintenance) Pairs() []antientropy.Pair {
	if !repairable(m.Ring.State()) {
		m.deferred.Store(true) // before the state is read again, so that repair cannot miss it
	}
	s := m.Ring.State()
	if !repairable(s) {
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
			local := m.Replica.Local(false)
			remote := replica.NewRemote(m.Peers, s, &members[at])
			remote.Thresholds = map[int]uint64{}
			pairs = append(pairs, antientropy.Pair{
				Local:      m.newTarget(forRepairPull, local, remote),
				Remote:     m.newTarget(forRepairPush, remote, local),
				Partitions: partitions,
				Exchanged:  func(ctx context.Context, done []int) { m.catchUp(ctx, s, remote, done) },
			})
		}
	}
	return pairs
}

// Refused implements antientropy.Work.
func (m *Maintenance) Refused(ctx context.Context, keys [][]byte) {
	m.settleAll(ctx, m.spread(ctx, keys, false))
}

// spread calls [Spreader.Spread] for each key, and returns those that need settling.
func (m *Maintenance) spread(ctx context.Context, keys [][]byte, urgent bool) (unsettled [][]byte) {
	if m.Spreader == nil {
		return keys
	}
	unsettled = make([][]byte, len(keys))
	var group errgroup.Group
	group.SetLimit(restampsAtOnce)
	for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
		group.Go(func() error {
			settle, err := m.Spreader.Spread(ctx, keys[i], urgent)
			if settle {
				unsettled[i] = keys[i]
			}
			return err
		})
	}
	if err := group.Wait(); err != nil && ctx.Err() == nil {
		m.Logger.Debug("cannot repair a key; will retry", "error", err)
	}
	return slices.DeleteFunc(unsettled, func(key []byte) bool { return key == nil })
}

func (m *Maintenance) settleAll(ctx context.Context, keys [][]byte) {
	for _, key := range keys {
		if err := m.Coordinator.Settle(ctx, key); err != nil && ctx.Err() == nil {
			m.Logger.Debug("cannot repair a key; will retry", "key", string(key), "error", err)
		}
	}
}
