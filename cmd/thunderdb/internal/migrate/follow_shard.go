package migrate

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// shard follows one master. One goroutine receives its stream, and another applies it.
type shard struct {
	*Follower
	index     int
	manifest  *manifest
	inherited origin // The copy had this origin when the shard started.

	feeds     chan *feed // It holds the latest feed until the applier takes it.
	latest    atomic.Pointer[feed]
	connected atomic.Bool
	progress  atomic.Pointer[progress]
	head      atomic.Pointer[masterHead]
	advanced  chan struct{}
	loaded    atomic.Int64 // This many keys of the snapshot are stored.
}

// progress says how far the applier is.
type progress struct {
	feed    *feed // It is nil until the applier has started on a stream.
	applied checkpoint
	// oldest is when the first unit of the batch in progress arrived, or zero between batches.
	oldest time.Time
}

func newShard(f *Follower, index int, m *manifest, stored checkpoint) *shard {
	s := &shard{Follower: f, index: index, manifest: m, feeds: make(chan *feed, 1), advanced: make(chan struct{}, 1)}
	s.progress.Store(&progress{applied: stored})
	return s
}

func (s *shard) master() string { return s.topology.Load().Masters[s.index] }

func (s *shard) say(format string, args ...any) {
	s.Follower.say("%s: %s", s.master(), fmt.Sprintf(format, args...))
}

// applied returns the applied position in the latest feed, which is zero while a snapshot is being loaded.
func (s *shard) applied() checkpoint {
	p := s.progress.Load()
	if p.feed == nil || p.feed != s.latest.Load() {
		return checkpoint{}
	}
	c := p.applied
	c.ID = p.feed.end().ID // A failover renames the stream and keeps its offsets.
	return c
}

func (s *shard) run(ctx context.Context) error {
	err := runAll(ctx, s.receive, s.applyFeeds, s.watchMaster)
	if f := s.latest.Load(); f != nil {
		f.close()
	}
	return err
}

func (s *shard) applyFeeds(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case f := <-s.feeds:
			err := s.applyFeed(ctx, f)
			if f != s.latest.Load() {
				f.close()
			}
			if !errors.Is(err, errNewSnapshot) {
				return err
			}
		}
	}
}

func (s *shard) applyFeed(ctx context.Context, f *feed) error {
	if f.snapshot != nil {
		if err := s.load(ctx, f); err != nil {
			return err
		}
		f.snapshot.close()
	}
	s.advance(f, f.start)
	s.say("following")
	frames := &spoolReader{ctx: f.filling, spool: f.spool}
	lookup := &sourceLookup{ctx: f.ctx, shard: s}
	defer lookup.close()
	stream := &streamReader{
		translator: translator{
			includes: s.source.Includes, source: lookup, skip: s.SkipUnsupported,
			cluster: s.topology.Load().Layout != "", db: f.start.db,
		},
		in:      bufio.NewReaderSize(frames, readBytes),
		arrival: func() time.Time { return frames.current.arrived },
		offset:  f.start.Offset,
	}
	waiting := func() bool { return stream.offset < f.end().Offset }
	for f.ctx.Err() == nil {
		if !waiting() {
			if err := s.target.markIdle(ctx); err != nil {
				return err
			}
		}
		units, readErr := readBatch(stream, waiting)
		before := s.manifest.length
		applyErr := s.apply(ctx, f, units)
		if err := cmp.Or(applyErr, readErr); err != nil {
			return err
		}
		// Compaction must be faster than growth.
		if err := s.manifest.compact(ctx, 2*(s.manifest.length-before)); err != nil {
			return err
		}
	}
	return context.Cause(f.ctx)
}

func (s *shard) advance(f *feed, to checkpoint) {
	s.progress.Store(&progress{feed: f, applied: to})
	sleep.Wake(s.advanced)
}
