package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/keyspace"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// ErrSnapshotLost is returned by a Snapshot that cannot continue. A new one may succeed.
var ErrSnapshotLost = errors.New("the export's snapshot was lost")

// Snapshot corrects the pages of one listing. It is not safe for concurrent use.
type Snapshot struct {
	snapshotID
	// frozen is set only for a snapshot of a cluster that accepts no writes.
	frozen *frozen

	client *origin.Client
	now    func() int64
	// withDeletions is set for a listing of changes.
	withDeletions bool
	// at is where the next page starts.
	at     position
	paused *keyspace.Pause

	inboxes *Inboxes
	inbox   *inbox
	// dropped says why the inbox was removed early, or is nil.
	dropped atomic.Pointer[error]
	// stopRenewing returns once the snapshot is no longer kept open.
	stopRenewing func()
}

// Open opens a snapshot for a listing of all databases with values, in the order of partitions. The caller must
// close it, and must list nothing before. now returns the node's time in Unix milliseconds.
func (all *Inboxes) Open(ctx context.Context, journals *keyspace.Journals, now func() int64, req *node.ListRequest, partitions int) (*Snapshot, error) {
	s, err := all.openAtExecutor(ctx, journals, now, req, partitions)
	unwritable := errors.Is(err, kv.ErrUnavailable) || errors.Is(err, kv.ErrFull)
	if !unwritable || req.Since != 0 {
		return s, err
	}
	f, failed := all.freeze(ctx, journals.Store, now)
	if failed != nil {
		return nil, fmt.Errorf("%w; without writes: %s", err, failed.Error())
	}
	return &Snapshot{frozen: f}, nil
}

func (all *Inboxes) openAtExecutor(ctx context.Context, journals *keyspace.Journals, now func() int64, req *node.ListRequest, partitions int) (*Snapshot, error) {
	s := &Snapshot{
		snapshotID:    snapshotID{id: rand.Uint64(), partitions: partitions, prefix: req.Prefix},
		client:        journals.Client,
		now:           now,
		withDeletions: req.Since != 0,
		at:            newPosition(req.From, nil),
		inboxes:       all,
	}
	paused, err := journals.Pause(ctx, true)
	if err != nil {
		return nil, fmt.Errorf("open the export's snapshot: %w", err)
	}
	var reader format.Encoder
	reader.Text(s.client.Node.Name())
	d, err := s.send(ctx, openRequest, 0, reader)
	if err != nil {
		paused.End(ctx)
		return nil, err
	}
	s.lastWrite = d.Uint()
	epoch := d.Uint()
	s.inbox = all.add(s.snapshotID, epoch)
	s.paused = paused

	alive, stop := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() { s.renew(alive) })
	renewing.Go(func() { s.watchSpace(alive) })
	s.stopRenewing = func() {
		stop()
		renewing.Wait()
	}
	return s, nil
}

// renew keeps the snapshot open, however slow the export's client is.
func (s *Snapshot) renew(ctx context.Context) {
	for sleep.For(ctx, format.SnapshotTimeout/6) && s.dropped.Load() == nil {
		if _, err := s.do(ctx, touchRequest, nil); errors.Is(err, ErrSnapshotLost) {
			s.drop(ctx, err)
		}
		_ = s.paused.Renew(ctx) // the check after the last page shows a loss
	}
}

// watchSpace gives up the snapshot if the disk space of its inbox is needed.
func (s *Snapshot) watchSpace(ctx context.Context) {
	for sleep.For(ctx, format.Period) {
		if err := s.inbox.keys.CheckSpace(); err != nil {
			s.drop(ctx, lost(err))
		}
	}
}

// drop frees the saved state without waiting for the export's client, which later gets err.
func (s *Snapshot) drop(ctx context.Context, err error) {
	s.dropped.CompareAndSwap(nil, &err)
	s.release(ctx)
}

func lost(cause error) error {
	return fmt.Errorf("%w: %w; start the export again", ErrSnapshotLost, cause)
}

// Close releases the snapshot, even if ctx has ended.
func (s *Snapshot) Close(ctx context.Context) {
	if s.frozen != nil {
		s.frozen.release()
		return
	}
	s.stopRenewing()
	s.release(ctx)
	s.paused.End(ctx)
}

func (s *Snapshot) release(ctx context.Context) {
	s.inboxes.remove(s.inbox)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = s.send(ctx, closeRequest, noReopening, nil) // otherwise it expires
}

// do sends a request. If the executor lacks the snapshot, do tries to reopen it there, without forwarding.
func (s *Snapshot) do(ctx context.Context, kind requestKind, body []byte) (*format.Decoder, error) {
	if err := s.dropped.Load(); err != nil {
		return nil, *err
	}
	d, err := s.send(ctx, kind, noReopening, body)
	if !errors.Is(err, ErrSnapshotLost) {
		return d, err
	}
	covers := s.inboxes.seal(s.inbox)
	d, err = s.send(ctx, kind, covers.attempted, body)
	if errors.Is(err, ErrSnapshotLost) && covers.committed != covers.attempted {
		return s.send(ctx, kind, covers.committed, body)
	}
	return d, err
}

func (s *Snapshot) send(ctx context.Context, kind requestKind, lastWrite uint64, body []byte) (*format.Decoder, error) {
	id := s.snapshotID
	id.lastWrite = lastWrite
	var request format.Encoder
	request.Int(int(kind))
	id.encode(&request)
	request = append(request, body...)
	answer, err := s.client.Do(ctx, origin.Request{Program: format.SnapshotProgram, Args: [][]byte{request}})
	if err != nil {
		return nil, fmt.Errorf("read the export's snapshot: %w", err)
	}
	d := format.Decode(answer)
	if why := d.Text(); why != "" {
		return nil, lost(errors.New(why))
	}
	return d, nil
}

// Visit calls visit for the entries of the listing's next page, as of the snapshot and in order. An
// entry may be the stub of a large collection, which Parts can read until visit returns.
func (s *Snapshot) Visit(ctx context.Context, page *node.Page, visit func(*node.Listed) error) error {
	listed := page.Entries
	if s.frozen != nil {
		return s.frozen.visit(ctx, page, visit)
	}
	end := newPosition(s.partitions, nil)
	if !page.Complete {
		if len(listed) == 0 {
			return nil
		}
		end = s.positionOf(storage.StoredKey(&listed[len(listed)-1])).next()
	}
	for s.at.before(end) {
		fetched, err := s.fetch(ctx, end)
		if err != nil {
			return err
		}
		for s.at.before(fetched.end) {
			listed, err = s.merge(listed, fetched, visit)
			if err != nil {
				return err
			}
		}
	}
	s.inbox.keys.DropBefore(s.at)
	s.inboxes.account()
	if !page.Complete {
		return nil
	}
	return s.check(ctx)
}

// check returns an error unless the snapshot and its pause have lasted until now.
func (s *Snapshot) check(ctx context.Context) error {
	if _, err := s.do(ctx, touchRequest, nil); err != nil {
		return err
	}
	err := s.paused.Check(ctx)
	if errors.Is(err, keyspace.ErrPauseLost) {
		return lost(err)
	}
	return err
}

// fetch returns the executor's saved keys from the reader's position on. The chunk may stop before end.
func (s *Snapshot) fetch(ctx context.Context, end position) (chunk, error) {
	var request format.Encoder
	s.at.encode(&request)
	end.encode(&request)
	d, err := s.do(ctx, keysRequest, request)
	if err != nil {
		return chunk{}, err
	}
	c := chunk{from: s.at, end: decodePosition(d)}
	for d.More() {
		at := s.positionOf(d.Bytes())
		var entry format.Encoder
		entry.Entry(new(d.Entry()))
		c.records = append(c.records, record{at, entry})
	}
	return c, d.Err()
}

// merge visits the saved and the listed keys in the next part of a fetched chunk's range, and advances the reader's
// position. It returns the other listed keys.
func (s *Snapshot) merge(listed []node.Listed, c chunk, visit func(*node.Listed) error) (rest []node.Listed, err error) {
	c.from = s.at
	if err := c.overlay(s.inbox.keys, maxChunkKeys); err != nil {
		if cause := s.dropped.Load(); cause != nil {
			return nil, *cause
		}
		return nil, lost(err)
	}
	for _, r := range c.records {
		listed, err = s.visitBefore(listed, r.at, visit)
		if err != nil {
			return nil, err
		}
		if len(listed) > 0 && bytes.Equal(storage.StoredKey(&listed[0]), r.at.key()) {
			listed = listed[1:]
		}
		if err := s.visitSaved(r, visit); err != nil {
			return nil, err
		}
	}
	s.at = c.end
	return s.visitBefore(listed, c.end, visit)
}

func (s *Snapshot) visitSaved(r record, visit func(*node.Listed) error) error {
	d := format.Decode(r.entry)
	entry := d.Entry()
	if err := d.Err(); err != nil {
		return err
	}
	if !entry.Live(s.now()) {
		entry = kv.Entry{Version: entry.Version, Deleted: true}
	}
	if entry.Deleted && !s.withDeletions {
		return nil
	}
	db, key := namespace.Split(r.at.key())
	entry.Key = key
	return visit(&node.Listed{Entry: entry, DB: int(db), Size: len(entry.Value)})
}

// visitBefore visits the entries before end, and returns the others.
func (s *Snapshot) visitBefore(listed []node.Listed, end position, visit func(*node.Listed) error) ([]node.Listed, error) {
	for len(listed) > 0 && s.positionOf(storage.StoredKey(&listed[0])).before(end) {
		if err := visit(&listed[0]); err != nil {
			return nil, err
		}
		listed = listed[1:]
	}
	return listed, nil
}

// Parts calls visit for consecutive parts of the large collection whose stub Visit is visiting. Each
// is an inline collection.
func (s *Snapshot) Parts(ctx context.Context, stub *kv.Entry, visit func(part []byte, more bool) error) error {
	t := collection.TypeOf(stub.ContentType)
	count, _, err := collection.Stat(t, stub.Value)
	if err != nil {
		return err
	}
	for from := 0; from < count; {
		data, err := s.part(ctx, t, stub.Value, from)
		if err != nil {
			return err
		}
		part, err := collection.Open(t, data)
		if err != nil {
			return err
		}
		from += part.Len()
		if err := visit(part.Bytes(), from < count); err != nil {
			return err
		}
	}
	return nil
}

// part returns the elements of a large collection from an index on, as an inline collection.
func (s *Snapshot) part(ctx context.Context, t collection.Type, stub []byte, from int) ([]byte, error) {
	if s.frozen != nil {
		return readPart(frozenPages{ctx: ctx, of: s.frozen}, t, stub, from)
	}
	var request format.Encoder
	request.Uint(uint64(t))
	request.Bytes(stub)
	request.Int(from)
	d, err := s.do(ctx, partRequest, request)
	if err != nil {
		return nil, err
	}
	return d.Bytes(), nil
}
