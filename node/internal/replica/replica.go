// Package replica reads and changes a node's own store for the coordinator of an operation, which is this node
// or another. Start with [Replica], which lists the rules. [Local] and [Remote] adapt replicas for package
// antientropy.
//
// A write arrives from package node/internal/coordinator at [Replica.Serve], which passes it to [Replica.Apply]
// (apply.go). That rejects an entry from an outdated ring, and one that the rule of node/internal/admission stops
// (admit.go). It passes the others to [kv.Store.Apply]. The stores are the packages under kv.
package replica

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/recent"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Replica serves coordinators' reads and writes from this node's store. It enforces these rules:
//
//  1. It rejects a call if the sender does not know the ring version that this replica was last fenced for, or
//     uses a ring version that is no longer live; see [topology.State.RefusesRead] and RefusesWrite.
//  2. It stores no entry that is older than its key's Paxos promise (see also floor.go), or whose tombstone may
//     already have been purged (see gc.go).
//  3. It updates the anti-entropy digests with every write.
//  4. It casts no vote on a damaged partition; see damage.go.
//  5. It casts no vote while it is [topology.State.Backfilling].
//
// Counting quorums is left to the coordinator.
type Replica struct {
	name       string
	partitions int
	store      kv.Store
	stall      *StallDetector
	durable    bool                 // whether the store is durable; see kv.Durable
	skipsSyncs bool                 // whether the store is an ability.SyncSkipper
	batches    kv.BatchGetter       // the store, or nil if it lacks this interface
	prefetcher derived.Prefetcher   // nil if the store cannot prefetch
	cached     ability.CachedGetter // the store, or nil if it lacks this interface
	retries    bool                 // whether the store retries requests to its server after a lost response
	cache      evict.Cache          // nil without an eviction policy
	damage     damage.Control       // nil if the store detects no damage
	gate       *damage.Gate         // blocks access to damaged partitions; nil if damage is nil
	keeper     *topology.Keeper
	clock      *clock.Clock
	trees      *antientropy.Trees // nil if the store cannot be scanned
	recent     *recent.Source     // It is nil if the store has no index of changes.
	wide       wideRanges

	// latch is held shared while entries are applied. Fences and promises lock it exclusively, so that they
	// cover all later writes.
	latch      latch
	fenced     atomic.Uint64 // the newest ring version that Fence was called for
	Served     atomic.Int64  // number of calls handled by Serve and ServeCached
	flushes    *flushes
	future     *futureBound
	search     *futureSearch
	recovery   *recovery
	census     *census.Census // nil if the store cannot be scanned
	Observer   Observer       // may be nil; set before the first operation
	Notifier   Notifier       // may be nil; set before the first operation
	Lacks      Lacks
	Readers    Readers
	Promises   *Promises
	floor      *promiseFloor
	refills    *refillFloor
	Log        *attempt.Log   // recent applies; unused if this is the only replica
	Due        *retention.Due // which partitions have tombstones to collect
	thresholds *thresholds    // nil if the store cannot purge tombstones, or evicts entries itself
	marks      *marks
	Disabled   gcrule.Rule // a GC safety rule that a test has turned off

	unticketedAt atomic.Pointer[time.Time] // see HasUnticketedWriters

	discarded *budget.Gate // limits the memory of values that getVersion reads and discards
}

// Observer is told of changes to the store. Its methods must not block or retain their arguments.
type Observer interface {
	// Applied is called after each write to the store, even a failed one.
	Applied(entries []kv.Entry, applied []kv.Applied)
	Evicted(key []byte)
	// Recovered is called at the end of a recovery, in which keys vanish without a write.
	Recovered()
}

// Config holds the settings and dependencies of a [Replica].
type Config struct {
	Name  string // the node's name
	Store kv.Store
	Meta  kv.Metadata    // the store's metadata, or nil if it has none
	Stall *StallDetector // the stall detector for Store
	Ring  *topology.Keeper
	HLC   *kv.Clock
	Clock *clock.Clock
	// Partitions is as in the node's Config.
	Partitions int
	// MinGrace is the lowest age of a GC threshold that the replica accepts.
	MinGrace time.Duration
}

// New returns a replica backed by cfg.Store. It loads the promises, GC thresholds and other state that the
// previous process saved.
func New(ctx context.Context, cfg Config) (*Replica, error) {
	r := &Replica{
		discarded: budget.NewGate(discardedBytes),
		name:      cfg.Name, partitions: cfg.Partitions, store: cfg.Store, stall: cfg.Stall, keeper: cfg.Ring, clock: cfg.Clock,
		Lacks: Lacks{meta: cfg.Meta}, Log: attempt.NewLog(cfg.HLC.Last()), Due: retention.NewDue(cfg.Partitions),
		flushes: new(flushes), recovery: new(recovery), Disabled: gcrule.Disabled(ctx),
	}
	r.search = &futureSearch{turn: make(chan struct{}, 1)}
	durable, _ := cfg.Store.(kv.Durable)
	r.durable = durable != nil && durable.Durable()
	_, r.skipsSyncs = cfg.Store.(ability.SyncSkipper)
	r.cache = evict.CacheOf(cfg.Store)
	r.damage = damage.Of(cfg.Store)
	if r.damage != nil {
		r.gate = r.damage.Gate()
	}
	r.batches, _ = cfg.Store.(kv.BatchGetter)
	r.prefetcher = derived.PrefetcherOf(cfg.Store)
	r.cached, _ = cfg.Store.(ability.CachedGetter)
	if _, ok := cfg.Store.(kv.Scanner); ok {
		r.trees = antientropy.NewTrees(cfg.Partitions, cfg.Clock.Now)
	}
	var err error
	evictor, _ := cfg.Store.(kv.Evictor)
	_, loses := cfg.Store.(kv.LossNotifier)
	r.retries = evictor != nil || loses // Such stores use an external server.
	_, purges := cfg.Store.(kv.Purger)
	if purges && cfg.Meta != nil && r.trees != nil && (evictor == nil || !evictor.Evicts()) {
		if r.thresholds, err = newThresholds(ctx, &cfg); err != nil {
			return nil, err
		}
	}
	if err := r.loadFlushes(ctx, &cfg); err != nil {
		return nil, err
	}
	if err := errors.Join(r.Lacks.load(ctx), r.recovery.load(ctx, &cfg), r.loadMarks(ctx, &cfg)); err != nil {
		return nil, err
	}
	if invariant.Enabled && r.thresholds != nil {
		r.checkLoadedMarks()
	}
	r.Lacks.Note(cfg.Clock.Full())
	if r.Promises, err = loadPromises(ctx, cfg.Meta, time.Now()); err != nil {
		return nil, err
	}
	r.refills, err = loadRefillFloor(ctx, cfg.Meta, cfg.Partitions)
	if err != nil {
		return nil, err
	}
	r.future, err = loadFutureBound(ctx, &cfg)
	if err != nil {
		return nil, err
	}
	r.recent = r.newRecentSource()
	r.loadFloor(cfg.HLC)
	for _, key := range r.Promises.Overdue(time.Now().Add(time.Hour)) {
		if e, err := r.store.Get(ctx, key, nil); err == nil {
			r.Promises.dropIfFulfilled(key, e.Version) // The saved list may include promises that were already fulfilled.
		}
		r.flushes.pause.highest.raise(r.Promises.of(key).Time)
	}
	return r, nil
}

// Reset erases a replica's saved promises, marks, refill floor and GC thresholds.
func Reset(ctx context.Context, meta kv.Metadata) error {
	return errors.Join(
		resetMarks(ctx, meta), resetPromises(ctx, meta), resetRefillFloor(ctx, meta), meta.SaveMeta(ctx, thresholdsName, []byte("[]")),
	)
}

// learnPatience is how long a request waits for this node to learn the sender's ring version, for example after
// a restart.
const learnPatience = time.Second

// Serve performs a call on one of the replica lanes, for a local or remote coordinator. It reports rejections
// and failures in call.Results. Writes fail immediately while the store is stalled.
func (r *Replica) Serve(ctx context.Context, call *peer.Call) {
	r.Served.Add(1)
	if err := r.stall.Stalled(); err != nil && call.Lane == peer.ReplicaWrites {
		kv.FailAll(call.Results, fmt.Errorf("%s: %w", r.name, err))
		return
	}
	if err := r.await(ctx, call.Ring, call.Read, r.roleIn(call)); err != nil {
		kv.FailAll(call.Results, err)
		return
	}
	if call.Lane == peer.ReplicaReads {
		s := r.keeper.Acquire() // Pin the ring, so that cleanup cannot delete a partition during the read.
		defer s.Release()
		if s.RefusesRead(call.Ring, call.Read) {
			kv.FailAll(call.Results, Stale(r.name, s))
			return
		}
		if len(call.Ops) > 0 && call.Ops[0].Verb == kv.Trace { // The peer server never mixes traces with reads.
			r.traces(call.Ops, call.Results)
			return
		}
		r.readMarked(ctx, call.Ops, call.Results, call.Room)
		return
	}
	for i := 0; i < len(call.Ops); {
		end := i + 1
		for end < len(call.Ops) && call.Ops[end].Verb == call.Ops[i].Verb {
			end++
		}
		ops := call.Ops[i:end]
		results := call.Results[i:end]
		switch ops[0].Verb {
		case kv.Apply:
			r.Apply(ctx, call.Ring, ops, results)
		case kv.Promise:
			r.flushes.pause.observe(ops)
			r.AwaitFlush()
			r.promise(ctx, call.Ring, ops, results, call.Room)
			r.promiseIfInvited(ctx, call.Ring, ops, results)
		case kv.Withdraw:
			r.withdraw(ctx, call.Ring, ops, results)
		case kv.Purge:
			r.drop(ctx, call.Ring, ops, results)
		default:
			kv.FailAll(results, fmt.Errorf("%s is not for a replica", ops[0].Verb))
		}
		i = end
	}
}

// ServeBriefly is [Replica.Serve] for this node's coordinator, if that can use other replicas instead. It fails if the
// store takes longer than [Patience]. The call may then still be in use.
func (r *Replica) ServeBriefly(ctx context.Context, call *peer.Call) error {
	return r.stall.Await(ctx, closed, func() { r.Serve(ctx, call) })
}

// Stale returns the peer.ErrStale with which the named node rejects a request that uses an outdated ring.
func Stale(name string, s *topology.State) error {
	return fmt.Errorf("%s is at ring %d: %w", name, s.Version(), peer.ErrStale)
}

// AwaitRing waits up to a second until this node knows the sender's ring versions and may serve requests under
// them. Otherwise it returns peer.ErrUnavailable.
func (r *Replica) AwaitRing(ctx context.Context, ring, read uint64) error {
	return r.await(ctx, ring, read, voter)
}

func (r *Replica) await(ctx context.Context, ring, read uint64, as role) error {
	s := r.keeper.State()
	if s != nil && s.Backfilling() && as == voter {
		return fmt.Errorf("%s is copying newer data after a rollback: %w", r.name, peer.ErrUnavailable)
	}
	if knows(s, ring, read) {
		return nil
	}
	if s != nil && s.Overtaken != "" {
		return fmt.Errorf("%s was force-removed from the cluster: %w", r.name, peer.ErrUnavailable)
	}
	ctx, cancel := context.WithTimeout(ctx, learnPatience)
	defer cancel()
	r.keeper.Behind()
	_, err := r.keeper.Wait(ctx, func(s *topology.State) bool { return knows(s, ring, read) })
	if err == nil {
		return nil
	}
	s = r.keeper.State()
	if s != nil && !s.Confirmed {
		return fmt.Errorf("%s cannot serve, because %w: %w", r.name, r.keeper.Unconfirmed(s), peer.ErrUnavailable)
	}
	return fmt.Errorf("%s does not know ring %d yet: %w", r.name, max(ring, read), peer.ErrUnavailable)
}

func knows(s *topology.State, ring, read uint64) bool {
	return s != nil && s.Confirmed && s.Version() >= ring && s.Read.Version() >= read
}

// beginScan checks a scan's ring versions, and pins the ring so that cleanup cannot delete partitions during
// the scan. The caller must release the returned state. If compare is not 0, the scan is part of a transfer for
// that ring version, and the replica is fenced first.
func (r *Replica) beginScan(ctx context.Context, ring, read, compare uint64, as role) (*topology.State, error) {
	if compare > 0 { // A rebalance relies on a quorum of sources.
		as = voter
	}
	if err := r.await(ctx, max(ring, compare), read, as); err != nil {
		return nil, err
	}
	if compare > 0 {
		if err := r.Fence(ctx, compare); err != nil {
			return nil, err
		}
	}
	s := r.keeper.Acquire()
	if s.RefusesRead(ring, read) {
		s.Release()
		return nil, Stale(r.name, s)
	}
	return s, nil
}

// Fence makes this replica reject coordinators that do not know the given ring version, and waits for writes in
// progress. A transfer that starts afterward therefore cannot miss a write from such a coordinator.
func (r *Replica) Fence(ctx context.Context, version uint64) error {
	if r.fenced.Load() >= version {
		return nil
	}
	if err := r.keeper.Fence(ctx, version); err != nil {
		return err
	}
	r.AwaitWrites()
	for {
		now := r.fenced.Load()
		if now >= version || r.fenced.CompareAndSwap(now, version) {
			return nil
		}
	}
}
