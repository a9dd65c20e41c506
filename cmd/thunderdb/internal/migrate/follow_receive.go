package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
)

const (
	readBytes = 64 << 10
	// silenceLimit is Redis's default repl-timeout. An idle master sends PING every 10 s.
	silenceLimit = time.Minute
)

var errNewSnapshot = errors.New("a new snapshot replaces this stream")

// feed is an uninterrupted part of a shard's stream, which may span several connections.
type feed struct {
	start    checkpoint
	snapshot *tempFile // It is nil if the feed continues from a stored checkpoint.
	master   Server    // The snapshot has the data of this master.
	spool    *spool
	// ctx is cancelled with errNewSnapshot when the next feed is ready.
	ctx    context.Context
	cancel context.CancelCauseFunc
	// filling is cancelled with ctx, or by drain. The applier then gets the cause at the end of the spool.
	filling context.Context
	drain   context.CancelCauseFunc

	mu       sync.Mutex // guards received
	received origin
}

func newFeed(ctx context.Context, start checkpoint, snapshot *tempFile) *feed {
	f := &feed{start: start, snapshot: snapshot, spool: newSpool(segmentBytes)}
	f.received.Position = start.Position
	f.ctx, f.cancel = context.WithCancelCause(ctx)
	f.filling, f.drain = context.WithCancelCause(f.ctx)
	return f
}

// end returns the position after the last byte in the spool.
func (f *feed) end() Position { return f.origin().Position }

func (f *feed) origin() origin {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.received
}

func (f *feed) setEnd(p Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.received.Position = p
	f.received.Seen = time.Now()
}

// connect notes the master and the start of a new connection.
func (f *feed) connect(master Server, start Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.received = origin{Position: start, Addr: master.Addr, RunID: master.RunID, Seen: time.Now()}
}

func (f *feed) close() {
	f.spool.close()
	if f.snapshot != nil {
		f.snapshot.close()
	}
}

// permanent reports whether reconnecting to the source cannot help.
func permanent(err error) bool {
	_, refused := errors.AsType[refusedError](err)
	_, disk := errors.AsType[diskError](err)
	return refused || disk || errors.Is(err, errSourceLost)
}

// receive copies the shard's stream into feeds, and reconnects as often as necessary. It never waits for the target.
func (s *shard) receive(ctx context.Context) error {
	var reported string
	for failures := 0; ; failures++ {
		addr := s.master()
		err := s.receiveFrom(ctx, addr)
		if s.connected.Swap(false) {
			failures = 0
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, errSourceLost) && s.latest.Load() != nil:
			s.latest.Load().drain(err) // The spool may have the only copy of the last writes.
			<-ctx.Done()
			return context.Cause(ctx)
		case permanent(err):
			return fmt.Errorf("replicate %s: %w", addr, err)
		case failures == 0 || err.Error() != reported:
			reported = err.Error()
			s.say("reconnecting: %v", err)
		}
		sleep.For(ctx, retryPauses.Delay(failures))
	}
}

// receiveFrom uses one connection until it fails.
func (s *shard) receiveFrom(ctx context.Context, addr string) error {
	from := s.progress.Load().applied
	if f := s.latest.Load(); f != nil {
		from.Position = f.end()
	}
	link, err := s.source.Replicate(ctx, addr, from.Position)
	if err != nil {
		return err
	}
	defer link.Close()
	master, err := s.source.Identify(ctx, addr)
	if err != nil {
		return err
	}
	f := s.latest.Load()
	if link.Full {
		if f, err = s.receiveSnapshot(ctx, link, master); err != nil {
			return err
		}
	} else {
		s.say("resumed at offset %d", link.Start.Offset)
		if f == nil {
			f = newFeed(ctx, from, nil)
		}
	}
	f.connect(master, link.Start)
	if f != s.latest.Load() {
		s.offer(f)
	}
	s.connected.Store(true)
	return runAll(ctx,
		func(context.Context) error { return f.fill(link) },
		func(ctx context.Context) error {
			defer link.Close() // This interrupts fill.
			return s.acknowledge(ctx, link, addr)
		})
}

// receiveSnapshot returns a feed that starts with a link's snapshot, or errSourceLost if that must not replace the copy.
func (s *shard) receiveSnapshot(ctx context.Context, link *Link, master Server) (*feed, error) {
	copied := s.inherited
	if f := s.latest.Load(); f != nil {
		copied = f.origin()
	}
	if copied.ID != "" && !copied.continuedBy(master) {
		return nil, errSourceLost
	}
	if s.latest.Load() != nil || s.progress.Load().applied.ID != "" {
		s.say("the source cannot resume, so the import needs a new snapshot; a larger repl-backlog-size may prevent this")
	}
	snapshot, err := newTempFile()
	if err != nil {
		return nil, err
	}
	if err := link.CopySnapshot(snapshot); err != nil {
		snapshot.close()
		return nil, fmt.Errorf("receive the snapshot: %w", err)
	}
	f := newFeed(ctx, checkpoint{link.Start, rdb.StreamDatabase(snapshot.reader())}, snapshot)
	f.master = master
	return f, nil
}

// offer passes a feed to the applier, in place of all earlier ones.
func (s *shard) offer(f *feed) {
	if old := s.latest.Swap(f); old != nil {
		old.cancel(errNewSnapshot)
	}
	select {
	case unused := <-s.feeds:
		unused.close()
	default:
	}
	s.feeds <- f
}

func (f *feed) fill(link *Link) error {
	silence := time.AfterFunc(silenceLimit, link.Close)
	defer silence.Stop()
	buffer := make([]byte, readBytes)
	for end := link.Start; ; {
		n, err := link.Read(buffer)
		if !silence.Reset(silenceLimit) {
			return fmt.Errorf("the source sent nothing for %v", silenceLimit)
		}
		if err != nil {
			return err
		}
		if err := f.spool.push(frame{buffer[:n], time.Now()}); err != nil {
			return err
		}
		end.Offset += int64(n)
		f.setEnd(end)
	}
}

// acknowledge reports the applied offset, not the received one, so that WAIT on the source waits for the target.
func (s *shard) acknowledge(ctx context.Context, link *Link, addr string) error {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for s.master() == addr {
		if err := link.Acknowledge(s.applied().Offset); err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-s.advanced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return errors.New("the shard has a new master")
}
