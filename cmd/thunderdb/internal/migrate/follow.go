package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// The code in follow*.go keeps a cluster up to date with a running Redis server or Redis Cluster, and compares the two.
// It applies each write of the source exactly once and in its shard's order, and deletes only keys that
// came from the source. docs/design/migration.md explains how.
//
// A source that is itself a replica forwards its master's stream unchanged. So the first database comes from the
// snapshot's repl-stream-db, and the end of the stream from INFO of the master at the top of the chain.
//
// A checkpoint can lie between any two commands, but not inside a divided command or a flush.

const (
	topologyInterval = time.Second
	// settleChecks is how many checks in a row must find the same layout after slots have moved.
	settleChecks = 3
)

// FollowOptions are the decisions that an import leaves to the user.
type FollowOptions struct {
	// StartOver replaces the keys of an earlier import, even if that loses data. It applies only to the start of the run.
	StartOver bool
	// SkipUnsupported leaves out and lists the keys that cannot be stored, instead of failing.
	SkipUnsupported bool
}

// Follower is one run of a live import.
type Follower struct {
	FollowOptions // They must be set before Run.

	source *Redis
	target *target
	say    func(format string, args ...any)

	topology atomic.Pointer[Topology]
	shards   atomic.Pointer[[]*shard]
	writes   atomic.Int64
	updates  atomic.Int64 // This counts the writes that expiry cannot explain.
	divided  atomic.Bool  // A transaction was applied in parts.
	stopping atomic.Bool
}

// NewFollower returns a Follower. It calls say, possibly concurrently, with messages for the user.
func NewFollower(source *Redis, connect Connect, say func(format string, args ...any)) *Follower {
	t := newTarget(connect, say)
	t.databases = slices.DeleteFunc(t.databases, func(db int) bool { return !source.Includes(db) })
	f := &Follower{source: source, target: t, say: say}
	f.topology.Store(&Topology{})
	f.shards.Store(new([]*shard))
	return f
}

// Client returns a new client for the node that Run has used last. The user's addresses may be down by then.
func (f *Follower) Client() (*client.Client, error) {
	return f.target.connect(f.target.members[f.target.current.Load()], 0)
}

func sourceName(source *Redis) string {
	if db, selected := source.Database(); selected {
		return source.String() + "/" + itoa(db)
	}
	return source.String()
}

// Run follows the source until stop is done. It then applies the writes that the source has made so far,
// restores the held expiries, and removes its state from the target. It returns nil only if all that succeeded.
func (f *Follower) Run(stop context.Context) error {
	defer f.target.close()
	ctx := context.WithoutCancel(stop)
	refusal := f.preflight(stop)
	if _, inUse := errors.AsType[inUseError](refusal); refusal != nil && !inUse {
		return refusal
	}
	s, err := f.target.acquire(ctx, sourceName(f.source))
	if err != nil {
		return f.finish(ctx, err)
	}
	switch {
	case f.StartOver:
		err = f.discard(ctx, s)
	case s[fieldComplete] != "": // Clients may already be writing to the target.
		f.say("an earlier run had caught up but was interrupted; finishing it without copying anything")
		return f.finish(ctx, nil)
	default:
		err = refusal // Even then, the expiries that an earlier run holds are restored.
	}
	if err == nil {
		err = f.follow(ctx, stop)
	}
	return f.finish(ctx, err)
}

// follow runs rounds until one catches up or fails.
func (f *Follower) follow(ctx, stop context.Context) error {
	var restart error
	for {
		err := f.round(ctx, stop, restart)
		restart = restartReason(err)
		if restart == nil {
			return err
		}
		if stop.Err() != nil {
			return fmt.Errorf("the copy is incomplete: %w", restart)
		}
		f.say("%v, so the import starts over", restart)
	}
}

// restartReason returns the cause of an error that invalidates all checkpoints, and otherwise nil.
func restartReason(err error) error {
	for _, reason := range []error{errResharding, errLapsed} {
		if errors.Is(err, reason) {
			return reason
		}
	}
	return nil
}

// prepare waits for the source, and returns the state from which the shards start.
func (f *Follower) prepare(ctx, stop context.Context, restart error) (state, error) {
	s, err := f.target.acquire(ctx, sourceName(f.source))
	if err != nil {
		return nil, err
	}
	if restart != nil {
		if err := f.target.do(ctx, setState(fieldSafeUntil, "0")); err != nil {
			return nil, err
		}
	}
	resharded := errors.Is(restart, errResharding)
	masters, err := f.awaitTopology(stop, resharded)
	if err != nil {
		return nil, err
	}
	layout := f.topology.Load().Layout
	valid := restart == nil && s.resumable() && s[fieldLayout] == layout
	if valid && (f.SkipUnsupported || s[fieldNeedsSkip] == "") {
		return s, nil
	}
	if !s.continuedBy(layout, masters) {
		return nil, errSourceLost
	}
	var interrupted []int
	if !resharded {
		for i := range int(s.number(fieldShards)) {
			interrupted = append(interrupted, i)
		}
	}
	if err := f.checkReplaceable(ctx, masters, interrupted); err != nil {
		return nil, err
	}
	if restart == nil && !s.resumable() && s.copied() {
		f.say("%v, so the import starts over", errLapsed)
	}
	if err := f.reset(ctx, s); err != nil {
		return nil, err
	}
	return f.target.state(ctx)
}

// round follows all shards of one layout. restart is the reason why the stored checkpoints are invalid, or nil.
func (f *Follower) round(ctx, stop context.Context, restart error) error {
	f.shards.Store(new([]*shard))
	s, err := f.prepare(ctx, stop, restart)
	if err != nil {
		return err
	}
	var manifests []*manifest
	tasks := []func(context.Context) error{
		func(ctx context.Context) error { return f.target.keepHolding(ctx, manifests) },
		f.watchTopology,
		func(ctx context.Context) error { return f.catchUpAfter(ctx, stop) },
	}
	var shards []*shard
	for i := range f.topology.Load().Masters {
		m, err := openManifest(ctx, f.target, i)
		if err != nil {
			return err
		}
		manifests = append(manifests, m)
		shards = append(shards, newShard(f, i, m, s.checkpoint(i)))
		shards[i].inherited = s.origin(i)
		tasks = append(tasks, shards[i].run)
	}
	f.shards.Store(&shards)
	return runAll(ctx, tasks...)
}

// discard deletes the keys that were copied so far.
func (f *Follower) discard(ctx context.Context, old state) error {
	ops := []op{setState(fieldSafeUntil, "0"), dropState(fieldComplete, fieldInUse)}
	for i := range int(old.number(fieldShards)) {
		ops = append(ops, dropOrigin(i))
	}
	if err := f.target.do(ctx, ops...); err != nil {
		return err
	}
	for i := range int(old.number(fieldShards)) {
		f.say("deleting the keys that were copied earlier from shard %d", i+1)
		m, err := openManifest(ctx, f.target, i)
		if err != nil {
			return err
		}
		if err := m.clear(ctx); err != nil {
			return err
		}
	}
	return nil
}

// reset makes all shards start with a snapshot.
func (f *Follower) reset(ctx context.Context, old state) (err error) {
	topology := f.topology.Load()
	if old[fieldLayout] == "" && topology.Layout == "" {
		// The keys of a standalone server can stay until its new snapshot has arrived.
		err = f.target.do(ctx, old.origin(0).save(0), dropCheckpoint(0))
	} else {
		// A key may have moved to another shard, so it must be deleted before any snapshot is loaded.
		err = f.discard(ctx, old)
	}
	if err != nil {
		return err
	}
	layout := setState(fieldLayout, topology.Layout, fieldShards, itoa(len(topology.Masters)))
	return f.target.do(ctx, layout, dropState(fieldNeedsSkip), f.target.markSafe())
}

// awaitTopology waits until the source is reachable and moves no slots, and returns its masters.
func (f *Follower) awaitTopology(stop context.Context, resharded bool) (masters []Server, _ error) {
	var reported string
	for stableChecks := 0; ; {
		previous := *f.topology.Load()
		topology, err := f.source.Topology(stop, previous)
		if err == nil {
			f.topology.Store(&topology)
			err = f.source.CheckStable(stop, topology)
		}
		if err == nil {
			masters, err = f.identify(stop, topology)
		}
		stableChecks++
		if err != nil || topology.Layout != previous.Layout {
			stableChecks = 0
		}
		switch {
		case stop.Err() != nil:
			return nil, errStoppedEarly
		case permanent(err):
			return nil, err
		case err == nil && (!resharded || stableChecks == settleChecks):
			return masters, nil
		case err != nil && err.Error() != reported:
			reported = err.Error()
			f.say("waiting for the source: %v", err)
		}
		sleep.For(stop, topologyInterval)
	}
}

// watchTopology follows the failovers of a Redis Cluster, and returns when it moves slots.
func (f *Follower) watchTopology(ctx context.Context) error {
	for range sleep.Ticks(ctx, topologyInterval) {
		// The shards report unreachable masters.
		if err := f.refreshTopology(ctx); errors.Is(err, errResharding) {
			return err
		}
	}
	return context.Cause(ctx)
}

func (f *Follower) refreshTopology(ctx context.Context) error {
	previous := *f.topology.Load()
	if previous.Layout == "" {
		return nil
	}
	topology, err := f.source.Topology(ctx, previous)
	if err != nil {
		return err
	}
	if topology.Layout != previous.Layout {
		return errResharding
	}
	f.topology.Store(&topology)
	return f.source.CheckStable(ctx, topology)
}

// runAll runs tasks until one returns. It cancels the others, waits for them, and returns the first one's result.
func runAll(ctx context.Context, tasks ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	results := make(chan error, len(tasks))
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() { results <- task(ctx) })
	}
	err := <-results
	cancel()
	running.Wait()
	return err
}
