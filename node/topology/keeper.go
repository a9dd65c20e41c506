package topology

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/ring"
)

// Keeper keeps a node's knowledge of the ring up to date. Its methods are safe for concurrent
// use.
type Keeper struct {
	cfg    Config
	meta   kv.Metadata // of the node's store; nil if it keeps none
	pool   Pool
	asker  Asker
	clock  *kv.Clock
	logger hclog.Logger
	// newRing is ring.New. The nodes of a large simulation share their rings.
	newRing func(ring.Record) (*ring.Ring, error)

	hooks
	states
	deletion  deletion                   // of who deletes entries, those of partitions that are about to come here included
	proposing *semaphore.Weighted        // of 1: of who proposes a record
	met       Ballot                     // the highest ballot that stood in its way; of who is proposing
	heard     sync.Map                   // by storage identity, the newest ring version that it has told of
	syncing   atomic.Pointer[syncResult] // how the last attempt to sync ended; see Hindrance
	discarded uint64                     // the last version for which discardCancelled has run; only keepSyncing uses it
	absent    atomic.Pointer[map[uint64]Absence]
	leftovers atomic.Int32 // a Leftovers
	rejected  rejections
	exits     exitVoter
	queue     atomic.Pointer[Queue]
	timers    atomic.Pointer[bootstrapTimers] // used while this node knows no cluster

	poke       chan struct{}        // capacity 1: look again now
	fatal      chan error           // capacity 1: what Run is to end with
	leaving    atomic.Bool          // Leave was called
	left       chan struct{}        // closed when this node is out for good
	markLeft   func()               // closes left, once
	complaints logthrottle.Throttle // see complain
}

// New returns a keeper that knows no ring. It saves what it learns in meta, unless that is
// nil. Load makes it remember, and Run learn; Manage comes before Run.
func New(cfg Config, meta kv.Metadata, pool Pool, asker Asker, clock *kv.Clock, logger hclog.Logger) *Keeper {
	cfg.Partitions = cmp.Or(cfg.Partitions, kv.DefaultPartitions)
	cfg.Replicas = cmp.Or(cfg.Replicas, DefaultReplicas)
	left := make(chan struct{})
	k := &Keeper{
		cfg: cfg, meta: meta, pool: pool, asker: asker, clock: clock, logger: logger, newRing: ring.New,
		states:    states{first: make(chan struct{}), changing: semaphore.NewWeighted(1)},
		deletion:  deletion{place: semaphore.NewWeighted(1)},
		proposing: semaphore.NewWeighted(1),
		poke:      make(chan struct{}, 1),
		fatal:     make(chan error, 1),
		hooks:     hooks{measure: func(context.Context) forecast.Stores { return forecast.Stores{} }},
		left:      left,
		markLeft:  sync.OnceFunc(func() { close(left) }),
	}
	k.exits.keeper = k
	k.exits.withdrawing = make(chan struct{}, 1)
	return k
}

// hardState returns what the current state was made of, an empty one if there is no state. It
// must not be changed.
func (k *Keeper) hardState() *hardState {
	if s := k.State(); s != nil {
		return s.hardState
	}
	return &hardState{Storage: k.cfg.Storage}
}

// Behind tells the keeper that somebody knows a newer ring version. It looks for it at once.
func (k *Keeper) Behind() {
	sleep.Wake(k.poke)
}

// Fence puts up the fence for version v: from now on this node refuses requests of nodes that
// do not know v. It is called before anything is compared for v, which must be known. When it
// returns nil, the fence is durable, and [Keeper.State] shows it. It waits for nobody: writes
// that were admitted before may still be running, and the caller has to wait for them before
// it reads what is to be compared.
func (k *Keeper) Fence(ctx context.Context, v uint64) error {
	err := k.update(ctx, func(h *hardState) error {
		if v > h.hi() {
			return fmt.Errorf("ring %d is not known, only %d", v, h.hi())
		}
		h.Fence = max(h.Fence, v)
		return nil
	})
	if err != nil {
		return fmt.Errorf("fence for ring %d: %w", v, err)
	}
	return nil
}

// Left is closed after [Keeper.Leave], when this node is out of the ring and nobody needs it
// any more. Then it may end.
func (k *Keeper) Left() <-chan struct{} { return k.left }

const (
	// tick is how often a keeper looks again at what it could not complete. Changes in
	// the pool are acted upon at once.
	tick = 250 * time.Millisecond
	// maxPause is the longest pause before what has failed is tried again.
	maxPause = 5 * time.Second
)

// retry does something whenever a state asks for it, until ctx ends. After a failure it
// pauses, but only until there is a newer ring version.
func (k *Keeper) retry(ctx context.Context, spec task.Spec, what string, asked func(*State) bool, do func(context.Context, *State) error) {
	outcomes := task.New(ctx, k.logger, spec)
	for failures := 0; ctx.Err() == nil; {
		if failures > 0 && !asked(k.State()) {
			outcomes.Report(nil)
		}
		s, err := k.Wait(ctx, asked)
		if err != nil {
			return
		}
		err = do(ctx, s)
		outcomes.Report(err)
		if err == nil {
			failures = 0
		} else if ctx.Err() == nil {
			k.complain(what, err)
			pausing, cancel := context.WithTimeout(ctx, k.backoff().Delay(failures))
			_, _ = k.Wait(pausing, func(now *State) bool { return now.Version() != s.Version() })
			cancel()
			failures++
		}
	}
}

// pause waits after a failure, longer after each one in a row.
func (k *Keeper) pause(ctx context.Context, failures *int) {
	sleep.For(ctx, k.backoff().Delay(*failures))
	*failures++
}

func (k *Keeper) backoff() sleep.Backoff {
	return sleep.Backoff{First: k.cfg.tick(), Max: min(256*k.cfg.tick(), maxPause)}
}

// complain logs an error that may pass, at most once a minute for each kind.
func (k *Keeper) complain(what string, err error) {
	if err != nil && k.complaints.Allow(what) {
		k.logger.Info(what, "reason", err)
	}
}

// deletion is the right to delete entries of this node's store. It may be held in the
// background. Then the holder has to give way to those who cannot go on without it.
type deletion struct {
	place *semaphore.Weighted // of 1

	mu      sync.Mutex         // guards what follows
	waiting int                // who preempt, and do not have the right yet
	stop    context.CancelFunc // of what is deleted in the background; nil: nothing is
}

// preempt takes the right, and stops whoever holds it in the background. The error is that of
// ctx. After it release has to be called.
func (d *deletion) preempt(ctx context.Context) error {
	d.mu.Lock()
	d.waiting++
	if d.stop != nil {
		d.stop()
	}
	d.mu.Unlock()
	err := d.place.Acquire(ctx, 1)
	d.mu.Lock()
	d.waiting--
	d.mu.Unlock()
	return err
}

// release gives the right back.
func (d *deletion) release() { d.place.Release(1) }

// background takes the right until the context that it returns ends: then somebody preempts.
// The error is that of ctx. After it end has to be called.
func (d *deletion) background(ctx context.Context) (preempted context.Context, end func(), err error) {
	if err := d.place.Acquire(ctx, 1); err != nil {
		return nil, nil, err
	}
	preempted, stop := context.WithCancel(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stop = stop
	if d.waiting > 0 {
		stop()
	}
	return preempted, func() {
		stop()
		d.release()
	}, nil
}
