// Package follow keeps a cluster up to date with a running Redis server or Redis Cluster, and compares the two.
// It applies each write of the source exactly once and in its shard's order, and deletes only keys that
// came from the source. docs/design/migration.md explains how.
package follow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/tool/migrate"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
)

const (
	topologyInterval = time.Second
	// settleChecks is how many checks in a row must find the same layout after slots have moved.
	settleChecks = 3
)

// Follower is one run of a live import.
type Follower struct {
	source *migrate.Redis
	target *target
	say    func(format string, args ...any)

	topology atomic.Pointer[migrate.Topology]
	shards   atomic.Pointer[[]*shard]
	writes   atomic.Int64
	updates  atomic.Int64 // This counts the batches with writes that expiry cannot explain.
	stopping atomic.Bool
}

// New returns a Follower. It calls say, possibly concurrently, with messages for the user.
func New(source *migrate.Redis, connect Connect, say func(format string, args ...any)) *Follower {
	t := &target{nodes: nodes{connect: connect, say: say, owner: rand.Text()}}
	for db := range namespace.Databases {
		if source.Includes(db) {
			t.databases = append(t.databases, db)
		}
	}
	f := &Follower{source: source, target: t, say: say}
	f.topology.Store(&migrate.Topology{})
	f.shards.Store(new([]*shard))
	return f
}

// Client returns a new client for the node that Run has used last. The user's addresses may be down by then.
func (f *Follower) Client() (*client.Client, error) {
	return f.target.connect(f.target.members[f.target.current.Load()], 0)
}

func sourceName(source *migrate.Redis) string {
	if db, selected := source.Database(); selected {
		return source.String() + "/" + itoa(db)
	}
	return source.String()
}

// Run follows the source until stop is done. It then applies the writes that the source has made so far,
// restores the held expiries, and removes its state from the target. It returns nil only if all that succeeded.
func (f *Follower) Run(stop context.Context) error {
	defer f.target.close()
	if err := f.preflight(stop); err != nil {
		return err
	}
	ctx := context.WithoutCancel(stop)
	var restart error
	for {
		err := f.round(ctx, stop, restart)
		switch {
		case errors.Is(err, migrate.ErrResharding):
			restart = migrate.ErrResharding
		case errors.Is(err, errLapsed):
			restart = errLapsed
		default:
			return f.finish(ctx, err)
		}
		if stop.Err() != nil {
			return f.finish(ctx, fmt.Errorf("the copy is incomplete: %w", restart))
		}
		f.say("%v, so the import starts over", restart)
	}
}

// preflight reports the mistakes that can be found without changing the target.
func (f *Follower) preflight(ctx context.Context) error {
	if err := f.target.discover(ctx); err != nil {
		return err
	}
	if err := f.target.checkClock(ctx); err != nil {
		return err
	}
	s, err := f.target.state(ctx)
	if err != nil {
		return fmt.Errorf("read the key %s: %w", stateKey, err)
	}
	if len(s) > 0 && s[fieldSource] != sourceName(f.source) {
		return fmt.Errorf("the cluster has an unfinished import from %q; finish that one first, or discard it by flushing the cluster", s[fieldSource])
	}
	if s[fieldComplete] != "" {
		return nil // The source is no longer needed.
	}
	topology, err := f.source.Topology(ctx, migrate.Topology{})
	if err == nil {
		_, err = heads(ctx, f.source, topology)
	}
	switch {
	case len(s) > 0 && !permanent(err):
		return nil // Even if the source is gone, stopping must be able to restore the expiries.
	case err != nil:
		return err
	}
	return f.warnOfOtherKeys(ctx)
}

func (f *Follower) warnOfOtherKeys(ctx context.Context) error {
	found := errors.New("found a key")
	for _, db := range f.target.databases {
		err := f.target.list(ctx, db, func(keys []client.KeyInfo) error {
			if len(keys) > 0 {
				return found
			}
			return nil
		})
		if errors.Is(err, found) {
			f.say("warning: db %d of the cluster is not empty; keys that the source lacks will stay, even those of an earlier import", db)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// round follows all shards of one layout. restart is the reason why the stored checkpoints are invalid, or nil.
func (f *Follower) round(ctx, stop context.Context, restart error) error {
	f.shards.Store(new([]*shard))
	s, err := f.target.acquire(ctx, sourceName(f.source))
	if err != nil {
		return err
	}
	if s[fieldComplete] != "" { // Clients may already be writing to the target.
		f.say("an earlier run had caught up but was interrupted; finishing it without copying anything")
		return nil
	}
	if restart != nil {
		if err := f.target.do(ctx, setState(fieldSafeUntil, "0")); err != nil {
			return err
		}
	}
	if err := f.awaitTopology(stop, errors.Is(restart, migrate.ErrResharding)); err != nil {
		return err
	}
	topology := f.topology.Load()
	if restart == nil && !s.resumable() && s.checkpoint(0).ID != "" {
		f.say("%v, so the import starts over", errLapsed)
	}
	if restart != nil || !s.resumable() || s[fieldLayout] != topology.Layout {
		if err := f.reset(ctx, s); err != nil {
			return err
		}
		s = state{}
	}
	var manifests []*manifest
	tasks := []func(context.Context) error{
		func(ctx context.Context) error { return f.target.keepHolding(ctx, manifests) },
		f.watchTopology,
		func(ctx context.Context) error { return f.catchUpAfter(ctx, stop) },
	}
	var shards []*shard
	for i := range topology.Masters {
		m, err := openManifest(ctx, f.target, i)
		if err != nil {
			return err
		}
		manifests = append(manifests, m)
		shards = append(shards, newShard(f, i, m, s.checkpoint(i)))
		tasks = append(tasks, shards[i].run)
	}
	f.shards.Store(&shards)
	return runAll(ctx, tasks...)
}

// reset makes all shards start with a snapshot.
func (f *Follower) reset(ctx context.Context, old state) error {
	topology := f.topology.Load()
	for i := range int(old.number(fieldShards)) {
		if err := f.target.do(ctx, dropCheckpoint(i)); err != nil {
			return err
		}
		if old[fieldLayout] == "" && topology.Layout == "" {
			break // The keys of a standalone server can stay until its new snapshot has arrived.
		}
		// A key may have moved to another shard, so it must be deleted before any snapshot is loaded.
		f.say("deleting the keys that were copied earlier from shard %d", i+1)
		m, err := openManifest(ctx, f.target, i)
		if err != nil {
			return err
		}
		if err := m.deleteKeys(ctx, namespace.All); err != nil {
			return err
		}
	}
	return f.target.do(ctx, setState(fieldLayout, topology.Layout, fieldShards, itoa(len(topology.Masters))), f.target.markSafe())
}

// awaitTopology waits until the source is reachable and moves no slots.
func (f *Follower) awaitTopology(stop context.Context, resharded bool) error {
	var reported string
	for stableChecks := 0; ; {
		previous := *f.topology.Load()
		topology, err := f.source.Topology(stop, previous)
		if err == nil {
			f.topology.Store(&topology)
			err = f.source.CheckStable(stop, topology)
		}
		stableChecks++
		if err != nil || topology.Layout != previous.Layout {
			stableChecks = 0
		}
		switch {
		case stop.Err() != nil:
			return errStoppedEarly
		case permanent(err):
			return err
		case err == nil && (!resharded || stableChecks == settleChecks):
			return nil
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
		if err := f.refreshTopology(ctx); errors.Is(err, migrate.ErrResharding) {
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
		return migrate.ErrResharding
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
