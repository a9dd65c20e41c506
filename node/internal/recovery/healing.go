package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/healplan"
	"github.com/thunderdb/thunderdb/node/internal/maintenance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// The code in healing*.go refills the partitions that a store has closed because of damage; see package damage.
//
// The replica has lost entries that its earlier votes stood for. It votes on such a partition again only after these
// steps, which test/model/ringmodel checks:
//
//  1. Drain. Every replica of the partition finishes the operations that it has begun to coordinate. Otherwise one
//     could add this replica's lost vote to a vote that another replica gives after step 3 has read it.
//  2. Reset. The replica drops its marks and its GC threshold, which describe the lost entries. It raises its promise
//     floor, because a promise ends with the entry that has kept it (node/internal/replica/damage.go).
//  3. Copy. It pulls the partition from N-W+1 other replicas, as in a rebalance (node/internal/maintenance/refill.go). Between
//     them they have every write that was acknowledged. A key on which they cannot agree is rewritten
//     (node/internal/coordinator/damaged.go).
//
// If too few replicas are left, only an operator can accept what remains; see [Healer.Accept].

const (
	// checkEvery is how often the store is asked for damage, and the first pause after a failed attempt.
	checkEvery = 250 * time.Millisecond
	// batchPartitions is how many partitions are copied before they are reopened.
	batchPartitions = 64
)

// Healer repairs the damaged partitions of one node. Set its exported fields before use; its methods are safe for
// concurrent use.
type Healer struct {
	Self    *member.Self
	Control damage.Control // It is nil if the store detects no damage.
	Replica *replica.Replica
	Upkeep  *maintenance.Maintenance
	// MissedWrites is called before partitions are reopened. The replica lacks the writes since their copy.
	MissedWrites func()

	mu         sync.Mutex // guards what follows
	accepted   []int      // These partitions await a recovery, or are in one.
	hindrance  error      // It is why the last uninterrupted attempt has left partitions closed.
	progressed time.Time  // It is zero while no partition is closed.
	attempted  []int      // The last attempt was for these partitions.
	absent     []absence  // These replicas of them were down.
}

// Run repairs partitions until ctx ends.
func (h *Healer) Run(ctx context.Context) error {
	if h.Control == nil {
		return nil
	}
	marker := task.New(ctx, h.Self.Logger, task.Spec{
		Name:    "recording whether the store is replicated",
		Warning: "cannot record whether the store has other replicas; will retry",
	})
	repair := task.New(ctx, h.Self.Logger, task.Spec{
		Name: "repairing damaged partitions", Impact: task.HasOwnRule,
		Warning: "cannot repair the damaged partitions yet: see thunderdb status",
	})
	repair.Run(task.Schedule{Pause: checkEvery}, func(ctx context.Context) error {
		marker.Report(h.recordReplication())
		err := h.step(ctx)
		h.noteOutcome(err)
		return err
	})
	return nil
}

// recordReplication tells the store of a member whether other nodes hold replicas of its keys.
func (h *Healer) recordReplication() error {
	s := h.Self.Keeper.State()
	isMember := s != nil && s.Confirmed && s.Member(h.Self.ID) != nil
	if loss, ok := h.Control.(damage.LossControl); ok && isMember {
		return loss.SetReplicated(s.Read.Copies() > 1)
	}
	return nil
}

// step makes one attempt to repair all partitions that the store has emptied.
func (h *Healer) step(ctx context.Context) error {
	s := h.Self.Keeper.State()
	if s == nil || !s.Confirmed || s.Member(h.Self.ID) == nil {
		return nil
	}
	emptied, epoch := h.Control.Gate().Emptied()
	if len(emptied) == 0 {
		return nil
	}
	held := slices.DeleteFunc(slices.Clone(emptied), func(p int) bool { return !s.Holds(h.Self.ID, p) })
	strays := slices.DeleteFunc(emptied, func(p int) bool { return s.Holds(h.Self.ID, p) })
	if err := h.reopenStrays(ctx, s, strays, epoch); err != nil || len(held) == 0 {
		return err
	}
	a := attempt{Healer: h, s: s, epoch: epoch}
	err := a.run(ctx, held)
	if len(h.Control.Gate().Closed()) == 0 {
		h.Self.Logger.Info("all damaged partitions are repaired")
		h.announceRepair(ctx)
	}
	return err
}

// reopenStrays reopens partitions of which this node is no replica. After a recovery it may hold their last copy.
func (h *Healer) reopenStrays(ctx context.Context, s *topology.State, partitions []int, epoch uint64) error {
	if len(partitions) == 0 {
		return nil
	}
	if s.Merging() {
		if err := h.Replica.Salvage(ctx, partitions); err != nil {
			return err
		}
	}
	return h.Control.Repaired(partitions, epoch)
}

// attempt is one attempt to repair partitions under one ring state.
type attempt struct {
	*Healer
	s       *topology.State
	epoch   uint64
	answers map[uint64]drainAnswer // It has the members that have answered the drain, by storage ID.
}

// run returns an error if any of the partitions stays closed.
func (a *attempt) run(ctx context.Context, partitions []int) error {
	drainErr := a.drain(ctx, partitions)
	if _, drained := a.answers[a.Self.ID]; !drained {
		return drainErr
	}
	var repairs, recoveries []topology.Task
	blocked := 0
	for _, p := range partitions {
		plan := healplan.Of(a.s, a.Self.ID, p)
		verdict, _ := plan.Judge(func(m *ring.Member) healplan.Condition { return a.conditionOf(m, p) })
		switch {
		case a.isAccepted(p): // A source that has just recovered looks intact, but may lack what is readable here.
			recoveries = append(recoveries, a.task(p, plan.Others, len(plan.Others)))
		case verdict == healplan.Ready:
			repairs = append(repairs, a.task(p, plan.Sources, plan.Need))
		default:
			blocked++
		}
	}
	var errs []error
	if blocked > 0 {
		errs = append(errs, drainErr, fmt.Errorf("too few other replicas of %d partitions are available", blocked))
	}
	for batch := range slices.Chunk(repairs, batchPartitions) {
		errs = append(errs, a.refill(ctx, batch, maintenance.RefillComplete))
	}
	for batch := range slices.Chunk(recoveries, batchPartitions) {
		errs = append(errs, a.refill(ctx, batch, maintenance.RefillRemains))
	}
	return errors.Join(errs...)
}

func (a *attempt) conditionOf(m *ring.Member, partition int) healplan.Condition {
	answer, drained := a.answers[m.Storage]
	if !drained {
		return healplan.Away
	}
	if _, closed := slices.BinarySearch(answer.Closed, partition); closed {
		return healplan.Damaged
	}
	return healplan.Intact
}

// task returns the task of copying a partition from need of the members, or from all that are intact if they are fewer.
func (a *attempt) task(partition int, members []*ring.Member, need int) topology.Task {
	group := topology.Group{Version: a.s.Read.Version()}
	for _, m := range members {
		if a.conditionOf(m, partition) == healplan.Intact {
			group.Members = append(group.Members, *m)
		}
	}
	group.Need = min(need, len(group.Members))
	return topology.Task{Partition: partition, Groups: []topology.Group{group}}
}

var errRingChanged = errors.New("the ring has changed")

// sameRings reports whether the partitions have the same replicas and sources under another state.
func (a *attempt) sameRings(other *topology.State) bool {
	return other.Version() == a.s.Version() && other.Read.Version() == a.s.Read.Version() && other.Oldest() == a.s.Oldest()
}

// refill runs steps 2 and 3 for some partitions, and reopens those for which they succeed. It holds the ring state, so
// that no rebalance empties a partition meanwhile, and stops when a rebalance advances.
func (a *attempt) refill(ctx context.Context, tasks []topology.Task, mode maintenance.RefillMode) error {
	pinned := a.Self.Keeper.Acquire()
	defer pinned.Release()
	if !a.sameRings(pinned) {
		return errRingChanged
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watching.Go(func() {
		_, _ = a.Self.Keeper.Wait(ctx, func(now *topology.State) bool { return !a.sameRings(now) }) // It fails when the work is done.
		stop()
	})
	done, err := a.Upkeep.Refill(ctx, a.s, tasks, mode)
	if len(done) == 0 {
		return err
	}
	a.MissedWrites()
	if err := a.Control.Repaired(done, a.epoch); err != nil {
		return err
	}
	a.Upkeep.Reconcile(ctx, a.s, done, mode)
	a.noteRepaired(done)
	return err
}

// Accept makes the node continue with what is left of closed partitions: the entries that it can still read from its
// damaged files, and those of the replicas that are available. Acknowledged writes may be lost.
func (h *Healer) Accept(partitions []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range partitions {
		if h.gate().IsClosed(p) && !slices.Contains(h.accepted, p) {
			h.accepted = append(h.accepted, p)
		}
	}
}

// Recovering reports whether accepted partitions have yet to be reopened, and reconciled with their other replicas.
func (h *Healer) Recovering() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.accepted) > 0
}

func (h *Healer) isAccepted(partition int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Contains(h.accepted, partition)
}

// gate returns nil if the store detects no damage.
func (h *Healer) gate() *damage.Gate {
	if h.Control == nil {
		return nil
	}
	return h.Control.Gate()
}

// noteRepaired ends the operator's consent for partitions, so that it does not cover later damage.
func (h *Healer) noteRepaired(partitions []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.accepted = slices.DeleteFunc(h.accepted, func(p int) bool { return slices.Contains(partitions, p) })
	h.progressed = time.Now()
}

func (h *Healer) noteOutcome(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	// A rebalance that advances interrupts the attempt, which then says nothing about the next one.
	interrupted := errors.Is(err, errRingChanged) || errors.Is(err, context.Canceled)
	if !interrupted {
		h.hindrance = err
	}
	h.accepted = slices.DeleteFunc(h.accepted, func(p int) bool { return !h.gate().IsClosed(p) })
	switch {
	case len(h.gate().Closed()) == 0:
		h.progressed = time.Time{}
	case h.progressed.IsZero():
		h.progressed = time.Now()
	}
}

// Report returns the damage to the store and the state of its repair, or nil if the store detects no damage.
func (h *Healer) Report() *health.Damage {
	if h.Control == nil {
		return nil
	}
	report := h.Control.Report()
	out := &health.Damage{
		Partitions: h.gate().Closed(), Incidents: report.Incidents, Found: report.Found,
		Hindrance: report.Hindrance, Scrubbed: report.Scrubbed, Missing: report.Missing,
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(out.Partitions) == 0 || h.progressed.IsZero() {
		return out
	}
	h.dropOutdatedFailure()
	out.Stalled = min(time.Since(h.progressed), time.Since(h.Upkeep.LastRefill()))
	if out.Hindrance == "" && h.hindrance != nil {
		out.Hindrance = firstLine(h.hindrance)
	}
	return out
}
