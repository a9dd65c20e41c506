package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/engine/txn/format"
	"github.com/thunderdb/thunderdb/internal/engine/txn/origin"
	"github.com/thunderdb/thunderdb/internal/engine/txn/pause"
	"github.com/thunderdb/thunderdb/internal/engine/txn/storage"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// ErrSnapshotLost is returned by a Snapshot that cannot continue. A new one may succeed.
var ErrSnapshotLost = errors.New("the export's snapshot was lost")

// Snapshot corrects the pages of one listing. It is not safe for concurrent use.
type Snapshot struct {
	snapshotID
	// enabled is set only for a snapshot of a cluster that ran no transactions. It reports whether it does so now.
	enabled func() bool

	client *origin.Client
	now    func() int64
	// withDeletions is set for a listing of changes.
	withDeletions bool
	// at is where the next page starts.
	at     position
	paused *pause.Pause
	// stopRenewing returns once the snapshot is no longer kept open.
	stopRenewing func()
}

// WithoutTransactions returns a snapshot that corrects nothing. It is lost once enabled returns true.
func WithoutTransactions(enabled func() bool) *Snapshot { return &Snapshot{enabled: enabled} }

// Open opens a snapshot for a listing of all databases with values, in the order of partitions. The caller must
// close it, and must list nothing before. now returns the node's time in Unix milliseconds.
func Open(ctx context.Context, journals *pause.Journals, now func() int64, req *node.ListRequest, partitions int) (*Snapshot, error) {
	s := &Snapshot{
		snapshotID:    snapshotID{id: rand.Uint64(), partitions: partitions, prefix: req.Prefix},
		client:        journals.Client,
		now:           now,
		withDeletions: req.Since != 0,
	}
	paused, err := journals.Pause(ctx, true)
	if err != nil {
		return nil, fmt.Errorf("open the export's snapshot: %w", err)
	}
	d, err := s.do(ctx, s.request(openRequest))
	if err != nil {
		paused.End(ctx)
		return nil, err
	}
	s.lastWrite = d.Uint()
	s.paused = paused

	alive, stop := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for sleep.For(alive, format.SnapshotTimeout/6) {
			_, _ = s.do(alive, s.request(touchRequest)) // the reader's next request shows a loss
			_ = paused.Renew(alive)                     // the check after the last page shows a loss
		}
	})
	s.stopRenewing = func() {
		stop()
		renewing.Wait()
	}
	return s, nil
}

// Close releases the snapshot, even if ctx has ended.
func (s *Snapshot) Close(ctx context.Context) {
	if s.enabled != nil {
		return
	}
	s.stopRenewing()
	defer s.paused.End(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = s.do(ctx, s.request(closeRequest)) // otherwise it expires
}

func (s *Snapshot) do(ctx context.Context, request format.Encoder) (*format.Decoder, error) {
	answer, err := s.client.Do(ctx, origin.Request{Program: format.SnapshotProgram, Args: [][]byte{request}})
	if err != nil {
		return nil, fmt.Errorf("read the export's snapshot: %w", err)
	}
	d := format.Decode(answer)
	if why := d.Text(); why != "" {
		return nil, fmt.Errorf("%w: %s; start the export again", ErrSnapshotLost, why)
	}
	return d, nil
}

// Visit calls visit for the entries of the listing's next page, as of the snapshot and in order. An
// entry may be the stub of a large collection, which Parts can read until visit returns.
func (s *Snapshot) Visit(ctx context.Context, page *node.Page, visit func(*node.Listed) error) error {
	listed := page.Entries
	if s.enabled != nil {
		return s.visitUncorrected(listed, visit)
	}
	end := position{partition: s.partitions}
	if !page.Complete {
		if len(listed) == 0 {
			return nil
		}
		end = s.positionOf(storage.StoredKey(&listed[len(listed)-1]))
		end.key = append(slices.Clip(end.key), 0)
	}
	for s.at.before(end) {
		request := s.request(keysRequest)
		s.at.encode(&request)
		end.encode(&request)
		d, err := s.do(ctx, request)
		if err != nil {
			return err
		}
		listed, err = s.merge(listed, d, visit)
		if err != nil {
			return err
		}
	}
	if !page.Complete {
		return nil
	}
	err := s.paused.Check(ctx)
	if errors.Is(err, pause.ErrLost) {
		return fmt.Errorf("%w: %w; start the export again", ErrSnapshotLost, err)
	}
	return err
}

func (s *Snapshot) visitUncorrected(listed []node.Listed, visit func(*node.Listed) error) error {
	if s.enabled() {
		return fmt.Errorf("%w: an upgrade has enabled transactions; start the export again", ErrSnapshotLost)
	}
	for i := range listed {
		if err := visit(&listed[i]); err != nil {
			return err
		}
	}
	return nil
}

// merge visits the saved keys of an answer, and the listed ones in its range. It returns the other listed ones.
func (s *Snapshot) merge(listed []node.Listed, d *format.Decoder, visit func(*node.Listed) error) (rest []node.Listed, err error) {
	end := decodePosition(d)
	for d.More() {
		key := d.Bytes()
		entry := d.Entry()
		if d.Err() != nil {
			break
		}
		listed, err = s.visitBefore(listed, s.positionOf(key), visit)
		if err != nil {
			return nil, err
		}
		if len(listed) > 0 && bytes.Equal(storage.StoredKey(&listed[0]), key) {
			listed = listed[1:]
		}
		if err := s.visitSaved(key, entry, visit); err != nil {
			return nil, err
		}
	}
	if err := d.Err(); err != nil {
		return nil, err
	}
	s.at = end.clone()
	return s.visitBefore(listed, end, visit)
}

func (s *Snapshot) visitSaved(stored []byte, entry kv.Entry, visit func(*node.Listed) error) error {
	if !entry.Live(s.now()) {
		entry = kv.Entry{Version: entry.Version, Deleted: true}
	}
	if entry.Deleted && !s.withDeletions {
		return nil
	}
	db, key := namespace.Split(stored)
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
	if s.enabled != nil {
		return fmt.Errorf("%w: an upgrade has enabled transactions; start the export again", ErrSnapshotLost)
	}
	t := collection.TypeOf(stub.ContentType)
	count, _, err := collection.Stat(t, stub.Value)
	if err != nil {
		return err
	}
	for from := 0; from < count; {
		request := s.request(partRequest)
		request.Uint(uint64(t))
		request.Bytes(stub.Value)
		request.Int(from)
		d, err := s.do(ctx, request)
		if err != nil {
			return err
		}
		part, err := collection.Open(t, d.Bytes())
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
