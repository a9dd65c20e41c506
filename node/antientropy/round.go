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

// The policy of the repairer, of which a round is:
//
//   - Partitions that are not known are summed up, and of the others a share:
//     the scrub, which finds what changed behind the node's back. A store with
//     summaries does both itself, except where its replica has needed the trees.
//   - Every partition is exchanged with every other replica of it. One of which
//     something was moved is exchanged again at once, for it is as likely to
//     have been a write under way as a lost one; only what is alike then counts
//     as found without a difference.
//   - Partitions that somebody poked come before the rest of the round.
//   - Partitions that failed are retried with backoff until the next round; see retry.go.
const (
	defaultInterval = time.Minute
	defaultScrub    = 16
	exchanges       = 3 // of a partition in a round at most
)

// Pair is a remote replica, and the partitions that it and this node hold.
type Pair struct {
	Remote     Replica
	Partitions []int
	// Local, if not nil, replaces the Repairer's local replica in exchanges with Remote.
	Local Replica
	// Exchanged, if not nil, is called after each exchange with the partitions that are done.
	Exchanged func(ctx context.Context, partitions []int)
}

// Work is what a Repairer has to do. Its methods are called at each round.
type Work interface {
	// Partitions returns those that this node holds.
	Partitions() []int
	// Pairs returns every remote replica of any of them, also those that are
	// down: a round does not count as one without errors then.
	Pairs() []Pair
	// Refused is told the keys of entries that one replica, here or remote, holds
	// and the other has refused to the last.
	Refused(ctx context.Context, keys [][]byte)
}

// Local is this node's replica, with what its digests come from.
type Local struct {
	Replica Replica
	Trees   *Trees
	Store   kv.Scanner
}

// Config says how a Repairer works.
type Config struct {
	// Interval is how long it waits between two rounds; 0 means a minute.
	Interval time.Duration
	// Scrub is in how many rounds every partition is summed up anew; 0 means 16.
	Scrub int
	// Random, a number in [0,1) at each call, shortens an interval by up to a
	// quarter, so that the nodes of a cluster do not work all at once. nil means
	// that it is not shortened.
	Random func() float64
	// Down reports whether it is known of a remote replica that it is down. What
	// fails with that one is not logged. nil means that it is known of none.
	Down func(name string) bool
	// Options are those of its exchanges.
	Options Options
}

// Stats is what a Repairer has done since it was made.
type Stats struct {
	Rounds  uint64 // full rounds
	Failed  uint64 // those of them with an error
	Entries uint64 // that a replica, here or remote, took
	Bytes   uint64 // of them
	Refused uint64 // entries that a replica refused
	Busy    uint64 // partitions that could not be summed up for being written to

	// When the last full round began that came so far; zero while none has, as on a node
	// that has no partition in common with another.
	Compared time.Time // each partition was compared with another replica, which offered what it holds
	Sound    time.Time // and with all of them, without errors: what any lacked was given to it
	Alike    time.Time // and they were found alike, which may never be while keys are written

	// Progress is that of the current round. It is zero between rounds, and once the round has had an error.
	Progress progress.Estimate
}

// Repairer keeps this node's partitions alike with their other replicas. Its
// methods are safe for concurrent use; Run may be called once.
type Repairer struct {
	cfg    Config
	work   Work
	local  Local
	logger hclog.Logger

	turn       int // of the scrub; Run's, as are the next three fields
	failed     failures
	complaints logthrottle.Throttle
	withheld   int // errors that were not logged since the last one that was

	wake     chan struct{}
	mu       sync.Mutex // guards what follows
	poked    map[int]bool
	again    bool // a full round was asked for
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

// Poke asks for an exchange of these partitions as soon as possible, or for a
// full round where there are none. It does not wait.
func (r *Repairer) Poke(partitions ...int) {
	r.mu.Lock()
	for _, p := range partitions {
		r.poked[p] = true
	}
	r.again = r.again || len(partitions) == 0
	r.mu.Unlock()
	sleep.Wake(r.wake)
}

// Stats returns what was done so far.
func (r *Repairer) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	stats := r.stats
	stats.Progress = r.progress.estimate()
	return stats
}

// Run does rounds until ctx ends, and then returns nil. The first one begins at
// once. What fails is logged, at most once a minute, and retried.
func (r *Repairer) Run(ctx context.Context) error {
	r.failed.task = task.New(ctx, r.logger, task.Spec{Name: "anti-entropy repair"})
	for ctx.Err() == nil {
		r.round(ctx)
		r.failed.report()
		r.rest(ctx)
	}
	return nil
}

// rest waits for the next round, and meanwhile does what is asked for.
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

// round does a full round.
func (r *Repairer) round(ctx context.Context) {
	r.takeAgain() // this is the one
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

// scrub sums up the partitions that are unknown or were unreadable, and those whose turn it is, and
// reports whether it could read them.
func (r *Repairer) scrub(ctx context.Context, unreadable map[int]bool) bool {
	store, ok := r.local.Store.(kv.Store)
	hasSummaries := ok && derived.SummariesOf(store) != nil
	var unknown, due []int
	for _, p := range r.work.Partitions() {
		switch {
		case hasSummaries && !r.local.Trees.Known(p):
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
		r.complain(ctx, "anti-entropy cannot compute partition digests; will retry", err)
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

// rebuild sums up a partition, and reports whether its entries could be read.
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
		r.complain(ctx, "anti-entropy cannot compute a partition's digest; will retry", err, "partition", partition)
	}
	return err == nil
}

// urgent exchanges the partitions that were poked.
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

// repair exchanges partitions with a replica until they are found alike, which
// it reports. Its error was logged. onCompared may be nil, and is as in exchange.
func (r *Repairer) repair(ctx context.Context, pair Pair, partitions []int, onCompared func()) (alike bool, err error) {
	local, remote := pair.Local, pair.Remote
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
				r.complain(ctx, "anti-entropy repair failed; will retry", err, "peer", remote.Name())
			}
			// The refused deletions may be what would free the replica's space. A value would get a new version in vain.
			if ofOneEntry(err) && len(x.refusedDeletions) > 0 {
				r.work.Refused(ctx, x.refusedDeletions)
			}
			return false, err
		}
		if len(moved.Changed) == 0 {
			return true, nil
		}
		partitions, refused = moved.Changed, moved.Refused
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

// complain logs an error, unless another one was logged within a minute.
func (r *Repairer) complain(ctx context.Context, message string, err error, facts ...any) {
	if ctx.Err() != nil {
		return // it is the end that makes it fail
	}
	// The affected node reports a full or damaged store. An unreachable one may only be stopping, and gossip and
	// the link checks report it otherwise.
	if errors.Is(err, kv.ErrFull) || errors.Is(err, damage.ErrPartition) || errors.Is(err, peer.ErrUnavailable) {
		r.logger.Debug(message, append(facts, "error", err)...)
		return
	}
	if !r.complaints.Allow("") {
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
