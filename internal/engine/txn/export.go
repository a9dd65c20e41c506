package txn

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
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// ErrSnapshotLost is returned by a Snapshot that cannot continue. A new one may succeed.
var ErrSnapshotLost = errors.New("the export's snapshot was lost")

// Snapshot corrects the pages of one listing, so that it has each transaction entirely or not at all.
// It is not safe for concurrent use.
type Snapshot struct {
	snapshotID
	l       *Layer
	open    bool // false while the cluster runs no transactions
	changes bool // the listing includes deletions
	at      position
	paused  *pausing
	stop    func()
}

// Snapshot opens a snapshot for a listing of all databases with values, in the order of partitions.
// The caller must close it, and must list nothing before. A nil Layer's snapshot corrects nothing.
func (l *Layer) Snapshot(ctx context.Context, req *node.ListRequest, partitions int) (*Snapshot, error) {
	s := &Snapshot{snapshotID: snapshotID{id: rand.Uint64(), partitions: partitions, prefix: req.Prefix}, l: l, changes: req.Since != 0}
	if err := l.Enabled(); l == nil || errors.Is(err, feature.ErrDisabled) {
		return s, nil
	}
	paused, err := l.pauseOthers(ctx, true)
	if err != nil {
		return nil, fmt.Errorf("open the export's snapshot: %w", err)
	}
	d, err := s.do(ctx, s.request(snapshotOpen))
	if err != nil {
		paused.end(ctx)
		return nil, err
	}
	s.lastWrite, s.open, s.paused = d.Uint(), true, paused
	alive, stop := context.WithCancel(ctx)
	var touching sync.WaitGroup
	touching.Go(func() {
		for sleep.For(alive, snapshotTimeout/6) {
			_, _ = s.do(alive, s.request(snapshotTouch)) // the reader's next request shows a loss
			_ = paused.renew(alive)                      // its last one does
		}
	})
	s.stop = func() {
		stop()
		touching.Wait()
	}
	return s, nil
}

// Close releases the snapshot, even if ctx has ended.
func (s *Snapshot) Close(ctx context.Context) {
	if !s.open {
		return
	}
	s.stop()
	defer s.paused.end(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = s.l.Do(ctx, Request{Program: snapshotProgram, Args: [][]byte{s.request(snapshotClose)}}) // otherwise it expires
}

func (s *Snapshot) do(ctx context.Context, request Encoder) (*Decoder, error) {
	answer, err := s.l.Do(ctx, Request{Program: snapshotProgram, Args: [][]byte{request}})
	if err != nil {
		return nil, fmt.Errorf("read the export's snapshot: %w", err)
	}
	d := Decode(answer)
	if why := d.Text(); why != "" {
		return nil, fmt.Errorf("%w: %s; start the export again", ErrSnapshotLost, why)
	}
	return d, nil
}

// Visit calls visit for the entries of the listing's next page, as of the snapshot and in order. An
// entry may be the stub of a large collection, which Parts can read until visit returns.
func (s *Snapshot) Visit(ctx context.Context, page *node.Page, visit func(*node.Listed) error) error {
	listed := page.Entries
	end := position{partition: s.partitions}
	switch {
	case !s.open && s.l.running():
		return fmt.Errorf("%w: an upgrade has enabled transactions; start the export again", ErrSnapshotLost)
	case !s.open:
		_, err := s.visitBefore(listed, nil, visit)
		return err
	case page.Complete:
	case len(listed) == 0:
		return nil
	default:
		end = s.positionOf(storedKey(&listed[len(listed)-1]))
		end.key = append(slices.Clip(end.key), 0)
	}
	for s.at.compare(end) < 0 {
		request := s.request(snapshotKeys)
		request.position(s.at)
		request.position(end)
		d, err := s.do(ctx, request)
		if err != nil {
			return err
		}
		if listed, err = s.merge(listed, d, visit); err != nil {
			return err
		}
	}
	if !page.Complete {
		return nil
	}
	err := s.paused.check(ctx)
	if errors.Is(err, errPauseLost) {
		return fmt.Errorf("%w: %w; start the export again", ErrSnapshotLost, err)
	}
	return err
}

// merge visits the saved keys of an answer, and the listed ones in its range. It returns the others.
func (s *Snapshot) merge(listed []node.Listed, d *Decoder, visit func(*node.Listed) error) (_ []node.Listed, err error) {
	end := d.position()
	for d.More() {
		stored, saved := d.Bytes(), node.Listed{Entry: d.Entry()}
		if listed, err = s.visitBefore(listed, new(s.positionOf(stored)), visit); err != nil || d.Err() != nil {
			return nil, errors.Join(err, d.Err())
		}
		if len(listed) > 0 && bytes.Equal(storedKey(&listed[0]), stored) {
			listed = listed[1:]
		}
		if !saved.Live(s.l.node.Now()) {
			saved.Entry = kv.Entry{Version: saved.Version, Deleted: true}
		}
		db, key := namespace.Split(stored)
		if saved.DB, saved.Key, saved.Size = int(db), key, len(saved.Value); saved.Deleted && !s.changes {
			continue
		}
		if err := visit(&saved); err != nil {
			return nil, err
		}
	}
	if d.Err() != nil {
		return nil, d.Err()
	}
	s.at = position{end.partition, bytes.Clone(end.key)}
	return s.visitBefore(listed, &end, visit)
}

// visitBefore visits the entries before end, or all if that is nil, and returns the others.
func (s *Snapshot) visitBefore(listed []node.Listed, end *position, visit func(*node.Listed) error) ([]node.Listed, error) {
	for ; len(listed) > 0 && (end == nil || s.positionOf(storedKey(&listed[0])).compare(*end) < 0); listed = listed[1:] {
		if err := visit(&listed[0]); err != nil {
			return nil, err
		}
	}
	return listed, nil
}

func storedKey(e *node.Listed) []byte { return namespace.ID(e.DB).Key(e.Key) }

// Parts calls visit for consecutive parts of the large collection whose stub Visit is visiting. Each
// is an inline collection.
func (s *Snapshot) Parts(ctx context.Context, stub *kv.Entry, visit func(part []byte, more bool) error) error {
	t := collection.TypeOf(stub.ContentType)
	count, _, err := collection.Stat(t, stub.Value)
	for from := 0; from < count && err == nil; {
		request := s.request(snapshotPart)
		request.Uint(uint64(t))
		request.Bytes(stub.Value)
		request.Int(from)
		var d *Decoder
		if d, err = s.do(ctx, request); err != nil {
			break
		}
		var part collection.Collection
		if part, err = collection.Open(t, d.Bytes()); err == nil {
			from += part.Len()
			err = visit(part.Bytes(), from < count)
		}
	}
	return err
}
