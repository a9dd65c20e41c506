package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/tool/migrate"
)

const (
	catchUpInterval = 10 * time.Millisecond
	// quietTime is how long a stopping import watches for further writes.
	quietTime = 100 * time.Millisecond
	// sourcePatience is how long a stopping import waits for a source that sends nothing.
	sourcePatience = 30 * time.Second
)

var errStoppedEarly = errors.New("stopped before the copy was complete")

// heads returns the end of each shard's stream.
func heads(ctx context.Context, source *migrate.Redis, topology migrate.Topology) ([]migrate.Position, error) {
	var all []migrate.Position
	for _, addr := range topology.Masters {
		head, err := source.Head(ctx, addr)
		if err != nil {
			return nil, err
		}
		all = append(all, head)
	}
	return all, nil
}

// catchUpAfter waits for stop, and then until the target has all writes that the source had by then.
func (f *Follower) catchUpAfter(ctx, stop context.Context) error {
	select {
	case <-stop.Done():
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	// A second pass shows whether the writers have really stopped.
	before := f.updates.Load()
	sleep.For(ctx, quietTime)
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	if f.updates.Load() != before {
		f.say("warning: the source is still receiving writes, and later ones are not copied")
	}
	return nil
}

func (f *Follower) catchUp(ctx context.Context) error {
	var ends []migrate.Position
	sourceErr := f.refreshTopology(ctx)
	if sourceErr == nil {
		ends, sourceErr = heads(ctx, f.source, *f.topology.Load())
	}
	for i, s := range *f.shards.Load() {
		feed := s.latest.Load()
		if feed == nil {
			return errStoppedEarly
		}
		end := feed.end() // If the source is gone, what it has sent is still worth applying.
		if sourceErr == nil {
			end = ends[i]
		}
		if err := s.await(ctx, end); err != nil {
			return err
		}
	}
	if sourceErr != nil {
		return fmt.Errorf("the source's last writes may be missing: %w", sourceErr)
	}
	return nil
}

// await waits until a position is applied, for as long as the shard has work to do.
func (s *shard) await(ctx context.Context, end migrate.Position) error {
	active := time.Now()
	for !s.applied().reached(end) {
		switch {
		case s.applied().ID == "":
			return errStoppedEarly
		case !s.progress.Load().oldest.IsZero():
			active = time.Now()
		case time.Since(active) > timelimit.Of(sourcePatience):
			return fmt.Errorf("%w: %s has not sent its last writes", errStoppedEarly, s.master())
		}
		if !sleep.For(ctx, catchUpInterval) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// finish cleans up the target. failure is nil if the import has caught up.
func (f *Follower) finish(ctx context.Context, failure error) error {
	f.stopping.Store(true)
	if !f.target.acquired || errors.Is(failure, errSuperseded) {
		return failure
	}
	const advice = "some keys do not expire until you run the import again and stop it"
	if errors.Is(failure, errTargetDown) {
		return fmt.Errorf("%w; %s", failure, advice)
	}
	if err := f.cleanUp(ctx, failure == nil); err != nil {
		return errors.Join(failure, fmt.Errorf("restore TTLs: %w; %s", err, advice))
	}
	return failure
}

// cleanUp releases the expiries. An incomplete import keeps its manifests, so that the next run can replace its keys.
func (f *Follower) cleanUp(ctx context.Context, complete bool) error {
	s, err := f.target.acquire(ctx, sourceName(f.source))
	if err != nil {
		return err
	}
	invalidate := setState(fieldSafeUntil, "0")
	if complete {
		invalidate.args = append(invalidate.args, fieldComplete, "1")
	}
	if err := f.target.do(ctx, invalidate); err != nil {
		return err
	}
	if complete {
		f.say("caught up: clients can switch to the cluster; restoring TTLs")
	}
	if err := f.target.release(ctx, s[fieldHeldFields] != ""); err != nil {
		return err
	}
	names := []string{stateKey}
	for i := range s.number(fieldShards) {
		names = append(names, manifestPrefix+itoa(i))
	}
	var existing int
	if err := f.target.read(ctx, call(0, append([]string{"EXISTS"}, names...)...), &existing); err != nil {
		return err
	}
	if hasManifest := existing > 1; hasManifest && !complete {
		return nil
	}
	err = f.target.do(ctx, call(0, append([]string{"DEL"}, names...)...))
	if errors.Is(err, errSuperseded) {
		return nil // A repeated attempt finds no state.
	}
	return err
}
