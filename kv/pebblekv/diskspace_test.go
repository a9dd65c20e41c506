package pebblekv

import (
	"errors"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// pausingFS holds a compaction when it has written a table of at least pausedSize bytes.
type pausingFS struct {
	*fixedFS
	paused chan struct{} // receives when a compaction is held
	resume chan struct{} // closed to release it
}

const pausedSize = 50_000

func (f *pausingFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.fixedFS.Create(path, category)
	if err != nil || category != compaction {
		return file, err
	}
	return pausedFile{File: file, fs: f}, nil
}

type pausedFile struct {
	vfs.File
	fs *pausingFS
}

func (f pausedFile) Close() error {
	if info, err := f.Stat(); err == nil && info.Size() >= pausedSize {
		select {
		case f.fs.paused <- struct{}{}:
			<-f.fs.resume
		case <-f.fs.resume:
		}
	}
	return f.File.Close()
}

// A compaction may use more of the reserve than deletes may. Its output must not get them refused.
func TestDeletesContinueDuringACompaction(t *testing.T) {
	t.Parallel()
	fs := &pausingFS{fixedFS: &fixedFS{MemFS: vfs.NewMem()}, paused: make(chan struct{}), resume: make(chan struct{})}
	fs.free.Store(8 << 20)
	s := mustOpen(t, small("/store", fs))
	defer s.Close()
	var compacting sync.WaitGroup
	defer compacting.Wait()
	defer close(fs.resume)
	e := s.now.Load().engine
	entry := wideEntry(0, pausedSize)
	for range 2 { // two tables overlap, so the compaction has to rewrite them
		entry.Version.Time++
		if err := errors.Join(put(s, entry), e.db.Flush()); err != nil {
			t.Fatal(err)
		}
	}
	compacting.Go(func() {
		if err := e.reclaimer.compactAll(t.Context()); err != nil {
			t.Error(err)
		}
	})
	<-fs.paused
	defer fs.free.Store(8 << 20)

	limit := s.room.reserved() / int64(forDeletion)
	for _, test := range []struct {
		what string
		free int64
		want error
	}{
		{"only the compaction's output is missing", limit - pausedSize/2, nil},
		{"more than the compaction's output is missing", limit - 4*pausedSize, kv.ErrFull},
	} {
		fs.free.Store(test.free)
		s.room.measure()
		entry.Version.Time++
		if err := put(s, kv.Entry{Key: entry.Key, Version: entry.Version, Deleted: true}); !errors.Is(err, test.want) {
			t.Errorf("%s: a delete returns %v, want %v", test.what, err, test.want)
		}
	}
}
