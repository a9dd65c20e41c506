package sums

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newBook(t *testing.T) *Book {
	db, err := pebble.Open("db", &pebble.Options{FS: vfs.NewMem()})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return New(db, 1, func(batch *pebble.Batch) error { return db.Apply(batch, pebble.Sync) })
}

func reloaded(t *testing.T, b *Book) *Book {
	t.Helper()
	loaded := New(b.db, b.prefix, b.commit)
	must(t, loaded.Load())
	return loaded
}

func insertion(n int) derived.Change {
	e := kv.Entry{Key: fmt.Append(nil, n), Version: kv.Version{Time: 1}, Expires: int64(n % 3), Deleted: n%5 == 0}
	return derived.ChangeOf(e.Key, derived.Head{}, derived.HeadOf(&e, n%2 == 0))
}

func TestScanAddsLaterChangesUnlessItIsVoid(t *testing.T) {
	t.Parallel()
	const unbuilt = -1
	for name, test := range map[string]struct {
		meanwhile func(*Book, *Record)
		want      int64
	}{
		"write":   {func(_ *Book, r *Record) { r.Add(3, insertion(1)) }, 11},
		"drop":    {func(_ *Book, r *Record) { r.Drop(3) }, 0},
		"discard": {func(b *Book, _ *Record) { _ = b.Discard(func() error { return nil }) }, unbuilt},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBook(t)
			scan := b.NewScan(3, 5)
			defer scan.Close()
			var r Record
			test.meanwhile(b, &r)
			must(t, b.Write(&r))
			scan.Found(3, &derived.Summary{Entries: 10})
			_, err := scan.Commit()
			must(t, err)
			for _, b := range []*Book{b, reloaded(t, b)} {
				got, built := b.Summary(3)
				if !built {
					got.Entries = unbuilt
				}
				if got.Entries != test.want || b.Built(4) {
					t.Errorf("got %d entries, want %d; the unread partition is built: %t", got.Entries, test.want, b.Built(4))
				}
			}
		})
	}
}

func TestCompactionMayStopAfterAnyBatch(t *testing.T) {
	t.Parallel()
	const partitions = 1000
	b := newBook(t)
	want := make([]derived.Summary, partitions)
	var r Record
	r.MarkComplete()
	r.SetPosition(7)
	add := func(n int) {
		r.Add(n%partitions, insertion(n))
		want[n%partitions].Apply(insertion(n))
	}
	for n := range 50 * partitions {
		add(n)
	}
	must(t, b.Write(&r))
	if !b.IsLong() || len(b.Grown()) == 0 {
		t.Fatal("no compaction is due")
	}
	commit := b.commit
	b.commit = func(batch *pebble.Batch) error {
		add(1) // This write overtakes the compaction's batch.
		write := b.db.NewBatch()
		must(t, errors.Join(b.Begin(write, &r), commit(write), commit(batch)))
		b.End(&r, true)
		loaded := reloaded(t, b)
		got := make([]derived.Summary, partitions)
		for p := range got {
			got[p], _ = loaded.Summary(p)
		}
		if !slices.Equal(got, want) || loaded.Position() != 7 || !loaded.Built(partitions) {
			t.Fatal("the journal has changed its meaning")
		}
		return nil
	}
	must(t, b.Compact(func(int) error { return nil }))
	if size := reloaded(t, b).state.journalBytes; size > summaryBytes*partitions || b.IsLong() {
		t.Errorf("the journal still has %d bytes", size)
	}
}

func TestMalformedJournalBuildsNothing(t *testing.T) {
	t.Parallel()
	b := newBook(t)
	var r Record
	r.MarkComplete()
	r.Add(1, insertion(1))
	must(t, b.save(0, &Record{data: r.data[:len(r.data)-1]}))
	if err := b.Load(); err == nil || b.Built(0) {
		t.Errorf("Load returns %v; a partition is built: %t", err, b.Built(0))
	}
}

func FuzzReplay(f *testing.F) {
	var r Record
	r.set(1, &derived.Summary{Entries: 1})
	r.Add(1, insertion(5))
	f.Add(r.data)
	f.Fuzz(func(t *testing.T, record []byte) {
		decoded := newState()
		decoded.replay(record)
		again := newState()
		for _, r := range decoded.encode() {
			if !again.replay(r.data) {
				t.Errorf("%x is malformed", r.data)
			}
		}
	})
}

func TestPauseBehindAHungBatchEndsWithItsContext(t *testing.T) {
	t.Parallel()
	b := newBook(t)
	batch := b.db.NewBatch()
	defer batch.Close()
	var r Record
	r.Add(0, insertion(1))
	must(t, b.Begin(batch, &r))
	for range 2 { // The second call waits behind the goroutine of the first.
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		err := b.PausedContext(ctx, func() { t.Error("a cancelled pause has run") })
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
	}
	b.End(&r, false)
	ran := false
	must(t, b.PausedContext(t.Context(), func() { ran = true }))
	if !ran {
		t.Error("the pause after the batch has not run")
	}
}
