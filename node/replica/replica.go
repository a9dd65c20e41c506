// Package replica reads and changes a node's own store for the coordinator of an operation, which is this
// node or another. [Replica] has the rules.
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
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/clock"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/recent"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Replica is what a node holds, and the rules by which it reads and changes that for whoever
// coordinates:
//
//  1. A call whose sender does not know the newest ring version that this node
//     was compared for is refused, and so is one under versions that are over:
//     see [topology.State.RefusesRead] and RefusesWrite.
//  2. No entry older than what was promised for its key is applied (see also [promiseFloor]),
//     and none that may have been deleted and forgotten before it came; see [thresholds].
//  3. The digests follow what is applied.
//  4. It casts no vote on a damaged partition; see damage.go.
//  5. It casts no vote while it is [topology.State.Backfilling].
//
// It knows nothing of quorums.
type Replica struct {
	name       string
	partitions int
	store      kv.Store
	stall      *StallDetector // of store
	lasts      bool           // the store is kv.Durable
	batches    kv.BatchGetter // the store where it is one, else nil
	cached     cachedGetter   // likewise
	repeats    bool           // the store asks a server again where an answer was lost
	cache      evict.Cache    // nil without an eviction policy
	damage     damage.Control // nil if the store detects no damage
	gate       *damage.Gate   // likewise
	keeper     *topology.Keeper
	clock      *clock.Clock
	trees      *antientropy.Trees // nil where the store cannot be scanned
	recent     *recent.Source     // It is nil if the store has no index of changes.
	wide       wideRanges

	// latch is held shared while entries are applied, and exclusively where something
	// is to hold for all that come after: a fence, a promise.
	latch      latch
	fenced     atomic.Uint64 // the newest ring version that Fence was called for
	Served     atomic.Int64  // calls of Serve
	flushes    *flushes
	purges     *purgeLog
	recovery   *recovery
	census     *census.Census // nil if the store cannot be scanned
	Observer   Observer       // may be nil; set before the first operation
	Notifier   Notifier       // likewise
	Lacks      Lacks
	Promises   *Promises
	floor      *promiseFloor
	refills    *refillFloor
	Log        *attempt.Log   // of recent applies, unless this is the only replica
	Due        *retention.Due // which partitions have tombstones to collect
	thresholds *thresholds    // nil: the store cannot drop tombstones, or drops entries by itself
	marks      *marks
	levels     interface{ Enabled(level uint32) bool } // may be nil
	Disabled   gcrule.Rule                             // only in tests

	discarded *budget.Gate // see getVersion
}

// Observer is told of changes to the store. Its methods must not block or retain their arguments.
type Observer interface {
	// Applied follows each write to the store, including a failed one.
	Applied(entries []kv.Entry, applied []kv.Applied)
	Evicted(key []byte)
}

// Config is what a [Replica] is made of.
type Config struct {
	Name  string // of the node
	Store kv.Store
	Meta  kv.Metadata    // of Store; nil: it keeps none
	Stall *StallDetector // of Store
	Ring  *topology.Keeper
	HLC   *kv.Clock
	Clock *clock.Clock
	// Partitions and TombstoneGrace are as in the node's Config.
	Partitions     int
	TombstoneGrace time.Duration
	// EarlyCollection permits GC thresholds within TombstoneGrace.
	EarlyCollection bool
	// Levels reports which feature levels the cluster has enabled; nil means none.
	Levels interface{ Enabled(level uint32) bool }
}

// New returns what a node holds as a replica, with what an earlier process of it has
// promised.
func New(ctx context.Context, cfg Config) (*Replica, error) {
	r := &Replica{
		discarded: budget.NewGate(discardedBytes),
		name:      cfg.Name, partitions: cfg.Partitions, store: cfg.Store, stall: cfg.Stall, keeper: cfg.Ring, clock: cfg.Clock,
		Lacks: Lacks{meta: cfg.Meta}, Log: attempt.NewLog(cfg.HLC.Last()), Due: retention.NewDue(cfg.Partitions),
		flushes: new(flushes), purges: new(purgeLog), recovery: new(recovery), levels: cfg.Levels, Disabled: gcrule.Disabled(ctx),
	}
	durable, _ := cfg.Store.(kv.Durable)
	r.lasts = durable != nil && durable.Durable()
	r.cache = evict.CacheOf(cfg.Store)
	r.damage = damage.Of(cfg.Store)
	if r.damage != nil {
		r.gate = r.damage.Gate()
	}
	r.batches, _ = cfg.Store.(kv.BatchGetter)
	r.cached, _ = cfg.Store.(cachedGetter)
	if _, ok := cfg.Store.(kv.Scanner); ok {
		r.trees = antientropy.NewTrees(cfg.Partitions, cfg.Clock.Now)
	}
	var err error
	evictor, _ := cfg.Store.(kv.Evictor)
	_, loses := cfg.Store.(kv.LossNotifier)
	r.repeats = evictor != nil || loses // both are in servers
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
	r.recent = r.newRecentSource()
	r.loadFloor(cfg.HLC)
	for _, key := range r.Promises.Overdue(time.Now().Add(time.Hour)) {
		if e, err := r.store.Get(ctx, key, nil); err == nil {
			r.Promises.met(key, e.Version) // it was kept, and that was not saved
		}
	}
	return r, nil
}

// Reset has a store forget what its node has promised as a replica.
func Reset(ctx context.Context, meta kv.Metadata) error {
	return errors.Join(
		resetMarks(ctx, meta), resetPromises(ctx, meta), resetRefillFloor(ctx, meta), meta.SaveMeta(ctx, thresholdsName, []byte("[]")),
	)
}

// learnPatience is for how long the requests of other nodes wait at one that
// does not know their ring version yet, as after a restart.
const learnPatience = time.Second

// Serve runs what a coordinator, this node or another, asks of this replica: a call of one of
// the replica lanes. What is refused or fails says so in its result. A store that hangs is
// given nothing to write.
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
		s := r.keeper.Acquire() // nothing is deleted meanwhile that is no longer this node's
		defer s.Release()
		if s.RefusesRead(call.Ring, call.Read) {
			kv.FailAll(call.Results, Stale(r.name, s))
			return
		}
		if len(call.Ops) > 0 && call.Ops[0].Verb == kv.Trace { // which a session serves apart from reads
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
		switch ops, results := call.Ops[i:end], call.Results[i:end]; ops[0].Verb {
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

// Stale returns the error of a node that knows a newer ring than whoever asks it.
func Stale(name string, s *topology.State) error {
	return fmt.Errorf("%s is at ring %d: %w", name, s.Version(), peer.ErrStale)
}

// AwaitRing returns once this node knows the ring versions that a sender knows, and
// may serve under them.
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
	if err != nil {
		return fmt.Errorf("%s does not know ring %d yet: %w", r.name, max(ring, read), peer.ErrUnavailable)
	}
	return nil
}

func knows(s *topology.State, ring, read uint64) bool {
	return s != nil && s.Confirmed && s.Version() >= ring && s.Read.Version() >= read
}

// beginScan admits whoever reads many entries at once, until the state that it
// returns is released: nothing is deleted meanwhile that is no longer this
// node's. For a comparison under a ring version that is not in force yet (0: it
// is none) it fences this replica first.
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

// Fence has this replica refuse, from now on, whoever does not know a ring
// version: nothing that is applied for such a one would be part of a comparison
// that begins when Fence has returned.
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
