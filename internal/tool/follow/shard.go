package follow

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// A batch takes further units until it has one of these sizes.
const (
	batchWrites = 4000
	batchBytes  = 2 << 20
)

// shard follows one master. One goroutine receives its stream, and another applies it.
type shard struct {
	*Follower
	index    int
	manifest *manifest

	feeds     chan *feed // It holds the latest feed until the applier takes it.
	latest    atomic.Pointer[feed]
	connected atomic.Bool
	progress  atomic.Pointer[progress]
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
	err := runAll(ctx, s.receive, s.applyFeeds)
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
	frames := &spoolReader{ctx: f.ctx, spool: f.spool}
	stream := &streamReader{
		translator: translator{includes: s.source.Includes, cluster: s.topology.Load().Layout != "", db: f.start.db},
		in:         bufio.NewReaderSize(frames, readBytes),
		arrival:    func() time.Time { return frames.current.arrived },
		offset:     f.start.Offset,
	}
	waiting := func() bool { return stream.offset < f.end().Offset }
	for f.ctx.Err() == nil {
		units, readErr := readBatch(stream, waiting)
		before := s.manifest.length
		applyErr := inParts(units, func(part []unit) error { return s.apply(ctx, f, part) })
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

// readBatch waits for a unit, and adds those that are waiting. After an error, it returns the units before it.
// Only the last unit can have a flush.
func readBatch(stream *streamReader, waiting func() bool) (units []unit, err error) {
	var writes, bytes int
	for {
		u, err := stream.next()
		if err != nil {
			return units, err
		}
		units = append(units, u)
		writes += max(u.writes, len(u.keys))
		bytes += u.bytes
		full := writes >= batchWrites || bytes >= batchBytes
		if full || u.flush != nil || !waiting() {
			return units, nil
		}
	}
}

func (s *shard) advance(f *feed, to checkpoint) {
	s.progress.Store(&progress{feed: f, applied: to})
	sleep.Wake(s.advanced)
}

// apply commits units together with their checkpoint.
func (s *shard) apply(ctx context.Context, f *feed, units []unit) error {
	s.progress.Store(&progress{f, s.progress.Load().applied, units[0].arrived})
	var all unit
	for _, u := range units {
		all.ops = append(all.ops, u.ops...)
		all.keys = append(all.keys, u.keys...)
		all.writes += u.writes
	}
	last := units[len(units)-1]
	next := checkpoint{f.end(), last.db}
	next.Offset = last.offset
	mark := next.save(s.index)
	if last.flush != nil {
		mark = dropCheckpoint(s.index) // A flush takes many commits, so a crash during it needs a new snapshot.
	}
	err := s.manifest.commit(ctx, all.keys, append(all.ops, mark))
	if exceedsLimit(err) && len(units) == 1 {
		return last.blame(err)
	}
	if err != nil {
		return err
	}
	if last.flush != nil {
		if err := s.flush(ctx, *last.flush, next); err != nil {
			// The units are committed, so the cause must not look like a reason to send them again.
			return errors.New("apply a flush: " + err.Error())
		}
	}
	s.writes.Add(int64(all.writes))
	if slices.ContainsFunc(all.ops, func(o op) bool { return !isOneOf(o.args[0], "DEL", "UNLINK", "HDEL") }) {
		s.updates.Add(1)
	}
	s.advance(f, next)
	return nil
}

// blame names the largest command of a unit that has exceeded a limit of the target.
func (u unit) blame(refusal error) error {
	if len(u.ops) == 0 {
		return refusal
	}
	if problem, ok := errors.AsType[*client.Problem](refusal); ok {
		refusal = problem
	}
	if u.writes > 1 {
		refusal = fmt.Errorf("its transaction of %d commands failed: %w", u.writes, refusal)
	}
	largest := slices.MaxFunc(u.ops, func(a, b op) int { return cmp.Compare(a.size(), b.size()) })
	return cannotApply(largest, refusal)
}

func (s *shard) flush(ctx context.Context, db int, next checkpoint) error {
	s.say("the source was flushed; deleting the keys that were copied from it")
	if err := s.manifest.deleteKeys(ctx, db); err != nil {
		return err
	}
	return s.target.do(ctx, next.save(s.index))
}
