package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
)

const (
	catchUpInterval = 10 * time.Millisecond
	// quietTime is how long a stopping import watches for further writes.
	quietTime = 100 * time.Millisecond
	// sourcePatience is how long a stopping import waits for a source that sends nothing.
	sourcePatience = 30 * time.Second
)

// ErrHangUp stops an import without a cut-over, if it is the cause of Run's context.
var ErrHangUp = errors.New("stopped by SIGHUP before the cut-over; run the import again to continue")

var (
	errStoppedEarly = errors.New("stopped before the copy was complete")
	errStillWriting = errors.New("the source is still receiving writes, so the copy is incomplete; " +
		"run the import again, and stop the writers before you stop it")
)

// heads returns the end of the stream of each shard's master, even if the import reads from a replica.
func heads(ctx context.Context, source *Redis, topology Topology) ([]Position, error) {
	var all []Position
	for _, addr := range topology.Masters {
		master, err := source.Master(ctx, addr)
		if err != nil {
			return nil, err
		}
		all = append(all, master.Head)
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
	if errors.Is(context.Cause(stop), ErrHangUp) {
		return ErrHangUp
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
		return errStillWriting
	}
	return nil
}

func (f *Follower) catchUp(ctx context.Context) error {
	var ends []Position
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
		return fmt.Errorf("the source's last writes may be missing: %w; run the import again with the address of the current master, "+
			"or run %s to keep the data as it is", sourceErr, importstate.FinishCommand)
	}
	return nil
}

// await waits until a position is applied, for as long as the shard has work to do.
func (s *shard) await(ctx context.Context, end Position) error {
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
