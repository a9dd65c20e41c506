package maintenance

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/healplan"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// RefillMode says what is known about the sources of a refill.
type RefillMode int

const (
	// RefillComplete means that they have every acknowledged write between them.
	RefillComplete RefillMode = iota
	// RefillRemains means that they may not, so any entry may be the last copy.
	RefillRemains
)

// refillRounds is how often a refill asks its sources. The first round spreads the entries that this replica
// refuses because only one source has them, the second rewrites those that it still refuses, and the third copies them.
const refillRounds = 3

// Refill copies damaged partitions from the sources of their tasks, and returns those that are complete. The caller
// holds s; see node/internal/recovery.
func (m *Maintenance) Refill(ctx context.Context, s *topology.State, tasks []topology.Task, mode RefillMode) (done []int, err error) {
	c := copier{Maintenance: m, purpose: forRefill, transfer: new(transfer), refill: &refill{mode: mode, prepare: m.vouch(s)}}
	c.transfer.reset(s.Version())
	if err := m.Replica.BeginRefill(ctx, partitionsOf(tasks)); err != nil {
		return nil, err
	}
	m.startRefillMeter()
	if mode == RefillRemains {
		c.refill.prepare = replica.TagRecovered
		if err := m.Replica.MarkRecovered(ctx); err != nil {
			return nil, err
		}
		if err := m.Replica.Salvage(ctx, partitionsOf(tasks)); err != nil {
			return nil, err
		}
	}
	for range refillRounds {
		if err = c.copyAll(ctx, s.Version(), tasks); err == nil {
			return partitionsOf(tasks), nil
		}
	}
	copied := slices.DeleteFunc(slices.Clone(tasks), func(task topology.Task) bool {
		next, stuck := choose(&task, c.transfer.compared[task.Partition], nil)
		return len(next) > 0 || stuck != nil
	})
	if len(copied) == 0 || c.copyAll(ctx, s.Version(), copied) != nil {
		return nil, err
	}
	return partitionsOf(copied), err
}

// refill is what a copier needs for damaged partitions.
type refill struct {
	mode    RefillMode
	prepare func(context.Context, []kv.Op) // See [replica.Replica.Refilling].
	spread  sync.Map                       // It is the set of keys that were refused, and have been spread since.
}

// unblockRefill spreads the entries of refused keys, which keeps their versions. If a key is refused again, for whatever
// reason, it is rewritten under a ballot above this replica's floor.
func (c copier) unblockRefill(ctx context.Context, refused [][]byte) {
	var fresh [][]byte
	var rewrites errgroup.Group
	rewrites.SetLimit(restampsAtOnce)
	for _, key := range refused {
		if _, again := c.refill.spread.LoadOrStore(string(key), nil); again {
			rewrites.Go(func() error { return c.Coordinator.Settle(ctx, key) })
		} else {
			fresh = append(fresh, key)
		}
	}
	if err := rewrites.Wait(); err != nil && ctx.Err() == nil {
		c.Logger.Debug("a rewrite has no quorum; the next pull shows whether it has reached a source", "error", err)
	}
	c.spread(ctx, fresh, true)
}

func partitionsOf(tasks []topology.Task) []int {
	partitions := make([]int, len(tasks))
	for i := range tasks {
		partitions[i] = tasks[i].Partition
	}
	return partitions
}

// vouch returns a function that lets entries pass this replica's promise floor if N-W+1 other replicas hold them.
// Every prepare round has met one of those, and so has seen the entry or a newer one.
func (m *Maintenance) vouch(s *topology.State) func(context.Context, []kv.Op) {
	return func(ctx context.Context, ops []kv.Op) {
		missing := make([]int, len(ops)) // It counts the holders that each entry still needs.
		asked := map[*ring.Member][]int{}
		var order []*ring.Member
		for i := range ops {
			plan := healplan.Of(s, m.cfg.Storage, m.partitionOf(ops[i].Key))
			missing[i] = plan.Need
			for _, source := range plan.Sources {
				if asked[source] == nil {
					order = append(order, source)
				}
				asked[source] = append(asked[source], i)
			}
		}
		for _, source := range order {
			refs := make([]kv.Ref, len(asked[source]))
			for at, i := range asked[source] {
				refs[at] = kv.Ref{Key: ops[i].Key}
			}
			for at, held := range replica.NewRemote(m.Peers, s, source).Versions(ctx, refs) {
				if i := asked[source][at]; held.Err == nil && held.Entry.Version == ops[i].Version {
					missing[i]--
				}
			}
		}
		for i := range ops {
			if missing[i] <= 0 {
				ops[i].Tag = []byte(attempt.Chosen)
			}
		}
	}
}

// Reconcile exchanges partitions that were just reopened with their other replicas. That brings the writes which
// came after the refill, and spreads the entries that were salvaged. Anti-entropy completes what it leaves.
func (m *Maintenance) Reconcile(ctx context.Context, s *topology.State, partitions []int, mode RefillMode) {
	m.repairer.Poke(partitions...)
	if mode != RefillRemains {
		return
	}
	if err := m.merge(ctx, s, partitions); err != nil {
		m.Logger.Debug("cannot reconcile the recovered partitions; repair will", "error", err)
	}
}

// LastRefill returns when a refill last made progress, or the start of 1970.
func (m *Maintenance) LastRefill() time.Time { return time.Unix(0, m.refilled.Load()) }
