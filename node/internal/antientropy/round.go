package antientropy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The repairer works in rounds:
//
//   - It computes the digests that are unknown, and recomputes a fraction of the others. This scrub detects
//     changes that bypassed the node. A store with summaries does both itself, except for partitions for which
//     its replica has fallen back to Trees.
//   - It exchanges every partition with each of its other replicas. If entries were copied, it repeats the
//     exchange immediately, because the difference may only have been a write in flight. A partition counts as
//     in sync only after an exchange that copies nothing.
//   - Partitions passed to Poke take priority over the rest of the round.
//   - Failed partitions are retried with backoff until the next round; see retry.go.
const (
	defaultInterval = time.Minute
	defaultScrub    = 16
	exchanges       = 3 // maximum per partition, replica and round
)

// Pair is a remote replica and the partitions that it shares with this node.
type Pair struct {
	Remote     Replica
	Partitions []int
	// Local, if not nil, replaces the Repairer's local replica in exchanges with Remote.
	Local Replica
	// Exchanged, if not nil, is called after each exchange with the partitions that are done.
	Exchanged func(ctx context.Context, partitions []int)
}

// Work tells a [Repairer] what to repair. Its methods are called in every round.
type Work interface {
	// Partitions returns the partitions that this node replicates.
	Partitions() []int
	// Pairs returns all remote replicas of those partitions. It must include replicas that are down, so that a
	// round that misses them counts as failed.
	Pairs() []Pair
	// Refused is called with the keys of entries that one replica has, and that the other still rejected on the
	// last attempt. Either of the two may be the local replica.
	Refused(ctx context.Context, keys [][]byte)
}

// Local is this node's replica, with its digests and the store from which they are computed.
type Local struct {
	Replica Replica
	Trees   *Trees
	Store   kv.Scanner
}

// Config holds the settings of a [Repairer].
type Config struct {
	// Interval is the pause between rounds; 0 means one minute.
	Interval time.Duration
	// Scrub is the number of rounds over which the digests of all partitions are recomputed; 0 means 16.
	Scrub int
	// Random returns a number in [0,1). It is used to shorten each interval by up to a quarter, so that nodes
	// do not all repair at the same time. nil disables this jitter.
	Random func() float64
	// Down reports whether the named replica is known to be down. Failed exchanges with such a replica are not
	// logged. nil treats all replicas as up.
	Down func(name string) bool
	// Options applies to every exchange.
	Options Options
}

// Stats describes the work of a [Repairer] since it was created.
type Stats struct {
	Rounds  uint64 // completed rounds
	Failed  uint64 // completed rounds that had an error
	Entries uint64 // entries copied, in either direction
	Bytes   uint64 // total size of the copied entries
	Refused uint64 // entries that a replica rejected
	Busy    uint64 // digest computations abandoned because of concurrent writes

	// Each of these is the start time of the last full round that met the given condition. It is zero if no
	// round has, as on a node that shares no partition with another.
	Compared time.Time // Every partition was compared with at least one other replica.
	Sound    time.Time // Every partition was exchanged with all its replicas, without errors.
	Alike    time.Time // In addition, all replicas were equal. This may never happen under constant writes.

	// Progress estimates how much of the current round is done. It is zero between rounds, and once the round
	// has had an error.
	Progress progress.Estimate
}

// Repairer keeps this node's partitions in sync with their other replicas. Its methods are safe for concurrent
// use, but Run may be called only once.
type Repairer struct {
	cfg    Config
	work   Work
	local  Local
	logger hclog.Logger

	// turn counts rounds, to select the partitions to scrub. Only Run uses it and the next three fields.
	turn        int
	failed      failures
	logThrottle logthrottle.Throttle
	withheld    int // errors suppressed since the last log message

	wake     chan struct{}
	mu       sync.Mutex // guards what follows
	poked    map[int]bool
	again    bool // whether Poke has requested a full round
	stats    Stats
	progress roundProgress
}

// NewRepairer returns a Repairer that does nothing until Run is called.
func NewRepairer(cfg Config, work Work, local Local, logger hclog.Logger) *Repairer {
	if cfg.Interval <= 0 {
		cfg.Interval = defaultInterval
	}
	if cfg.Scrub <= 0 {
		cfg.Scrub = defaultScrub
	}
	if cfg.Random == nil {
		cfg.Random = func() float64 { return 0 }
	}
	if cfg.Down == nil {
		cfg.Down = func(string) bool { return false }
	}
	return &Repairer{
		cfg: cfg, work: work, local: local, logger: logger,
		wake: make(chan struct{}, 1), poked: map[int]bool{},
	}
}

// Poke schedules an exchange of the given partitions as soon as possible, or a full round if none are given. It
// does not block.
func (r *Repairer) Poke(partitions ...int) {
	r.mu.Lock()
	for _, p := range partitions {
		r.poked[p] = true
	}
	r.again = r.again || len(partitions) == 0
	r.mu.Unlock()
	sleep.Wake(r.wake)
}

// Stats returns a snapshot of the repairer's statistics.
func (r *Repairer) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	stats := r.stats
	stats.Progress = r.progress.estimate()
	return stats
}

// Run performs repair rounds until ctx is done, and then returns nil. The first round starts immediately.
// Failures are retried, and logged at most once a minute.
func (r *Repairer) Run(ctx context.Context) error {
	r.failed.task = task.New(ctx, r.logger, task.Spec{Name: "anti-entropy repair"})
	for ctx.Err() == nil {
		r.round(ctx)
		r.failed.report()
		r.rest(ctx)
	}
	return nil
}

// rest waits until the next round is due or requested. Meanwhile it repairs poked partitions and retries
// failures.
func (r *Repairer) rest(ctx context.Context) {
	wait := r.cfg.Interval - time.Duration(r.cfg.Random()*float64(r.cfg.Interval)/4)
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for !r.takeAgain() {
		r.urgent(ctx)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			return
		case <-r.wake:
		case <-r.failed.due():
			r.retry(ctx)
		}
	}
}

// round scrubs the digests, exchanges all partitions with all their replicas, and updates the statistics.
func (r *Repairer) round(ctx context.Context) {
	r.takeAgain() // This round satisfies any pending request.
	began := time.Now()
	unreadable, _ := r.failed.take() // The round exchanges all partitions anyway.
	sound := r.scrub(ctx, unreadable)
	pairs := r.work.Pairs()
	alike := len(pairs) > 0
	met := map[int]bool{} // by partition, whether it was compared with another replica
	steps := stepsOf(pairs, r.cfg.Random())
	r.beginProgress(steps)
	defer r.endProgress()
	for _, s := range steps {
		if !sound {
			r.endProgress()
		}
		r.urgent(ctx)
		same, err := r.repair(ctx, s.pair, s.partitions, r.countComparison)
		if ctx.Err() != nil {
			return
		}
		alike = alike && same
		sound = sound && err == nil
		for _, p := range s.partitions {
			met[p] = met[p] || err == nil || errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrTooLarge)
		}
	}
	if ctx.Err() != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.Rounds++
	if !sound {
		r.stats.Failed++
	}
	if len(pairs) > 0 && !slices.Contains(slices.Collect(maps.Values(met)), false) {
		r.stats.Compared = began
	}
	if sound && len(pairs) > 0 {
		r.stats.Sound = began
	}
	if sound && alike {
		r.stats.Alike = began
	}
}

// scrub recomputes the digests that are unknown, failed before, or are due in this round. It reports whether it
// could read all those partitions.
func (r *Repairer) scrub(ctx context.Context, unreadable map[int]bool) bool {
	store, ok := r.local.Store.(kv.Store)
	hasSummaries := ok && derived.SummariesOf(store) != nil
	var unknown, due []int
	for _, p := range r.work.Partitions() {
		if hasSummaries && !r.local.Trees.Known(p) {
			continue
		}
		switch {
		case !r.local.Trees.Known(p), unreadable[p]:
			unknown = append(unknown, p)
		case p%r.cfg.Scrub == r.turn%r.cfg.Scrub:
			due = append(due, p)
		}
	}
	r.turn++
	return r.rebuildAll(ctx, append(unknown, due...))
}

// rebuildAll computes the digests of partitions, and reports whether it could read them.
func (r *Repairer) rebuildAll(ctx context.Context, partitions []int) bool {
	sound := true
	rest, err := r.local.Trees.RebuildEmpty(ctx, r.local.Store, partitions)
	if err != nil {
		r.failed.addUnreadable(err, partitions...)
		r.logFailure(ctx, "anti-entropy cannot compute partition digests; will retry", err)
		return false
	}
	for _, p := range rest {
		if ctx.Err() != nil {
			return false
		}
		sound = r.rebuild(ctx, p) && sound
	}
	return sound
}

// rebuild recomputes a partition's digest. It returns false if the partition could not be read.
func (r *Repairer) rebuild(ctx context.Context, partition int) bool {
	err := r.local.Trees.Rebuild(ctx, partition, func(visit func(*kv.Entry) bool) error {
		return r.local.Store.Scan(ctx, partition, nil, visit)
	})
	if errors.Is(err, ErrBusy) {
		r.count(func(s *Stats) { s.Busy++ })
		return true
	}
	if err != nil {
		r.failed.addUnreadable(err, partition)
		r.logFailure(ctx, "anti-entropy cannot compute a partition's digest; will retry", err, "partition", partition)
	}
	return err == nil
}

// urgent exchanges the partitions that were passed to Poke.
func (r *Repairer) urgent(ctx context.Context) { r.exchange(ctx, r.takePoked()) }

// exchange exchanges partitions with all their other replicas.
func (r *Repairer) exchange(ctx context.Context, partitions map[int]bool) {
	if len(partitions) == 0 {
		return
	}
	for _, pair := range r.work.Pairs() {
		var both []int
		for _, p := range pair.Partitions {
			if partitions[p] {
				both = append(both, p)
			}
		}
		if len(both) > 0 && ctx.Err() == nil {
			_, _ = r.repair(ctx, pair, both, nil) // An error was logged, and will be retried.
		}
	}
}

// repair exchanges partitions with one replica, and repeats that a few times for those that changed. It reports
// whether all ended up in sync. The caller need not log the error. onCompared, if not nil, is called once for
// each compared partition.
func (r *Repairer) repair(ctx context.Context, pair Pair, partitions []int, onCompared func()) (alike bool, err error) {
	local := pair.Local
	remote := pair.Remote
	if local == nil {
		local = r.local.Replica
	}
	var refused [][]byte
	for range exchanges {
		x := newTwoWayExchange(local, remote, r.cfg.Options)
		x.onCompared = onCompared
		onCompared = nil // Each partition counts once.
		moved, err := x.run(ctx, partitions)
		if pair.Exchanged != nil {
			pair.Exchanged(ctx, moved.Done)
		}
		r.count(func(s *Stats) {
			s.Entries += uint64(moved.Entries)
			s.Bytes += uint64(moved.Bytes)
			s.Refused += uint64(len(moved.Refused))
		})
		if err != nil {
			if !r.cfg.Down(remote.Name()) {
				r.failed.addUnexchanged(fmt.Errorf("exchange with %s: %w", remote.Name(), err), partitions)
				r.logFailure(ctx, "anti-entropy repair failed; will retry", err, "peer", remote.Name())
			}
			// Report only the rejected tombstones, which may free space on the replica. Rewriting a rejected
			// value with a new version would not help.
			if ofOneEntry(err) && len(x.refusedDeletions) > 0 {
				r.work.Refused(ctx, x.refusedDeletions)
			}
			return false, err
		}
		if len(moved.Changed) == 0 {
			return true, nil
		}
		partitions = moved.Changed
		refused = moved.Refused
	}
	if len(refused) > 0 {
		r.work.Refused(ctx, refused)
	}
	return false, nil
}

func (r *Repairer) count(add func(*Stats)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	add(&r.stats)
}

func (r *Repairer) takePoked() map[int]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	poked := r.poked
	r.poked = map[int]bool{}
	return poked
}

func (r *Repairer) takeAgain() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	again := r.again
	r.again = false
	return again
}

// logFailure logs an error, unless another one was logged within a minute.
func (r *Repairer) logFailure(ctx context.Context, message string, err error, facts ...any) {
	if ctx.Err() != nil {
		return // Shutdown caused the error.
	}
	// The affected node reports a full or damaged store. An unreachable one may only be stopping, and gossip and
	// the link checks report it otherwise.
	if errors.Is(err, kv.ErrFull) || errors.Is(err, damage.ErrPartition) || errors.Is(err, peer.ErrUnavailable) {
		r.logger.Debug(message, append(facts, "error", err)...)
		return
	}
	if !r.logThrottle.Allow("") {
		r.withheld++
		return
	}
	facts = append(facts, "error", err)
	if r.withheld > 0 {
		facts = append(facts, "more_since", r.withheld)
	}
	r.logger.Warn(message, facts...)
	r.withheld = 0
}
