package pebblekv

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// However a key is changed, nobody gets what the cache had of it before.
func TestRowsFollowTheDatabase(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	key, stamp := []byte("k"), 0
	put := func(size, others int) {
		t.Helper()
		stamp++
		entries := []kv.Entry{{Key: key, Version: version(stamp), Value: bytes.Repeat([]byte{byte(stamp)}, size)}}
		for i := range others {
			entries = append(entries, kv.Entry{Key: fmt.Append(nil, i), Version: version(stamp)})
		}
		done := make([]kv.Applied, len(entries))
		if err := s.Apply(t.Context(), entries, done); err != nil || done[0].Was != version(stamp-1) {
			t.Fatalf("write %d has replaced %v: %v", stamp, done[0].Was, err)
		}
		if got, err := s.Get(t.Context(), key, nil); err != nil || !sameEntry(&got, &entries[0]) {
			t.Fatalf("after write %d the key has %v: %v", stamp, got.Version, err)
		}
		if got, cached := s.GetCached(key, nil); !cached && size <= 100 || cached && !sameEntry(&got, &entries[0]) {
			t.Fatalf("after write %d of %d bytes: cached is %t, with %v", stamp, size, cached, got.Version)
		}
	}
	for _, size := range []int{10, 100, maxRow - 100, 10, maxRow, 10} {
		put(size, 0)
	}
	put(10, bulkKeys)
	if err := s.Purge(t.Context(), []kv.Ref{{Key: key, Version: version(stamp)}}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Get(t.Context(), key, nil); !errors.Is(err, kv.ErrNotFound) {
		t.Errorf("after a purge: %v", err)
	}
	if rows := s.now.Load().engine.rows.rows; rows.HitCount() == 0 || rows.EntryCount() > 0 {
		t.Errorf("the cache was of use %d times, and has %d rows of a load", rows.HitCount(), rows.EntryCount())
	}
}

func TestRowsOfAFailedBatchAreNotShown(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	w := &work{engine: s.now.Load().engine, entries: []kv.Entry{{Key: []byte("k"), Version: version(1)}}}
	w.place()
	err := w.commitPiece(w.places, func(w *work, places []place) error {
		return errors.Join(w.applyKey(places), kv.ErrCorrupt)
	})
	if _, read := s.Get(t.Context(), []byte("k"), nil); err == nil || !errors.Is(read, kv.ErrNotFound) {
		t.Errorf("the batch: %v; a read: %v", err, read)
	}
}
