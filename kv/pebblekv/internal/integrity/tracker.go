package integrity

import (
	"errors"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// SyncTracker keeps the record of one open database up to date. It is safe for concurrent use.
//
// A record that cannot be written fails no write of the database, because the older record is still true.
type SyncTracker struct {
	out vfs.File

	mu      sync.Mutex // guards what follows, and writes of out
	record  SyncRecord
	encoded [recordSize]byte
	dirty   bool  // out was written since its last sync.
	failure error // It is the error of the last write or sync.
}

// NewSyncTracker durably replaces the record at path. Its files must have been verified.
func NewSyncTracker(fs vfs.FS, path string, record SyncRecord) (*SyncTracker, error) {
	out, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	t := &SyncTracker{out: out, record: record}
	t.write()
	if err := t.Sync(); err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return t, nil
}

// write stores the record without a sync. mu is held.
func (t *SyncTracker) write() {
	t.record.encode(&t.encoded)
	_, t.failure = t.out.WriteAt(t.encoded[:], 0)
	t.dirty = true
}

// Sync makes the record durable. After a failed write or sync, it writes the record again.
func (t *SyncTracker) Sync() error {
	t.mu.Lock()
	if t.failure != nil {
		t.write()
	}
	dirty := t.dirty
	failure := t.failure
	t.dirty = false
	t.mu.Unlock()
	if !dirty || failure != nil {
		return failure
	}
	err := t.out.SyncData()
	if err != nil {
		t.mu.Lock()
		t.failure = err
		t.mu.Unlock()
	}
	return err
}

// Close syncs the record. The database must be closed.
func (t *SyncTracker) Close() error { return errors.Join(t.Sync(), t.out.Close()) }

// note records the synced prefix of a file.
func (t *SyncTracker) note(f SyncedFile) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := slices.IndexFunc(t.record.Files, func(known SyncedFile) bool { return known.FileName == f.FileName })
	if at >= 0 {
		t.record.Files[at] = f
	} else {
		t.makeSpace()
		t.record.Files = append(t.record.Files, f)
	}
	t.write()
}

// makeSpace drops the oldest log from a full record. mu is held.
func (t *SyncTracker) makeSpace() {
	if len(t.record.Files) < maxFiles {
		return
	}
	oldest := max(0, slices.IndexFunc(t.record.Files, func(f SyncedFile) bool { return f.Kind == Log }))
	t.record.Files = slices.Delete(t.record.Files, oldest, oldest+1)
}

// forget drops a file that is obsolete. [VerifySynced] ignores such files, so the record need not be written.
func (t *SyncTracker) forget(name FileName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.record.Files = slices.DeleteFunc(t.record.Files, func(f SyncedFile) bool { return f.FileName == name })
}

// Wrap returns a file system whose new logs and MANIFESTs are tracked. They must be written from start to end with
// Write. WriteAt may only write beyond that end.
func (t *SyncTracker) Wrap(fs vfs.FS) vfs.FS { return trackedFS{FS: fs, tracker: t} }

type trackedFS struct {
	vfs.FS
	tracker *SyncTracker
}

func (fs trackedFS) Unwrap() vfs.FS { return fs.FS }

func (fs trackedFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, category)
	if err != nil {
		return nil, err
	}
	return fs.track(f, path), nil
}

func (fs trackedFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(from, to, category)
	if err != nil {
		return nil, err
	}
	fs.forget(from)
	return fs.track(f, to), nil
}

func (fs trackedFS) Remove(path string) error {
	fs.forget(path)
	return fs.FS.Remove(path)
}

func (fs trackedFS) forget(path string) {
	if name, tracked := ParseFileName(fs.PathBase(path)); tracked {
		fs.tracker.forget(name)
	}
}

func (fs trackedFS) track(f vfs.File, path string) vfs.File {
	name, tracked := ParseFileName(fs.PathBase(path))
	if !tracked {
		return f
	}
	return &trackedFile{File: f, tracker: fs.tracker, written: SyncedFile{FileName: name}}
}

// trackedFile is a log or a MANIFEST that is being written. It is not safe for concurrent use.
type trackedFile struct {
	vfs.File
	tracker *SyncTracker
	written SyncedFile
}

func (f *trackedFile) Write(p []byte) (int, error) {
	checksum := crc32.Update(f.written.Checksum, castagnoli, p) // Write may change p.
	n, err := f.File.Write(p)
	if err == nil {
		f.written.Checksum = checksum
		f.written.Length += int64(n)
	}
	return n, err
}

func (f *trackedFile) Sync() error { return f.noteSync(f.File.Sync()) }

func (f *trackedFile) SyncData() error { return f.noteSync(f.File.SyncData()) }

func (f *trackedFile) noteSync(err error) error {
	if err != nil {
		return err
	}
	f.tracker.note(f.written)
	if f.written.Kind == Manifest {
		// Pebble is about to delete the files that this edit replaces. The next periodic sync reports a failure.
		_ = f.tracker.out.SyncData()
	}
	return nil
}
