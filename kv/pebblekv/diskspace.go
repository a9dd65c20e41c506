package pebblekv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

// How the store keeps from filling the disk:
//
//  1. A part of the file system, the reserve, is kept free of values: while no
//     more is free, or a compaction had no room, a value gets ErrFull. What is
//     in the reserve serves what goes on: writing the log into tables,
//     compactions, deletions, metadata.
//  2. Deletions take the reserve too, so they end at the last quarter of it,
//     compactions at the last eighth, and purges, which make room, at the last
//     sixteenth. Space that a compaction holds only temporarily counts as free
//     for deletions, down to that sixteenth.
//  3. The free space is asked for again after a quarter of what was above the
//     reserve was written, and after a second, for others fill the disk too.
//  4. What takes the last byte all the same breaks the guard, see guard.go; the
//     store is then opened for reading only until there is room, see reopen.go.
//  5. A join may use half of the reserve; see sizing.AllowHeadroom. A large store refuses
//     values earlier, so that this headroom is at least a sixteenth of its data.
const (
	maxReserve    = 512 << 20
	reserveShare  = 5 // one of so many parts of the file system
	headroomShare = 16
	pollAge       = time.Second
	shortAge      = 2 * time.Second
	// written is how much an entry is written before its first compaction: into
	// the log and into a table.
	written = 2
)

// purpose is what is to be written. Its value is the part of the reserve, one of
// so many, that must be left free by it.
type purpose int64

const (
	forValue    purpose = 1
	forJoin     purpose = 2
	forDeletion purpose = 4
	forUpkeep   purpose = 8
	forPurge    purpose = 16
)

func (w *work) purposeOf(e *kv.Entry) purpose {
	if e.Deleted {
		return forDeletion
	}
	return max(w.purpose, forValue)
}

// purposeIn returns the purpose of the values that are written under ctx.
func purposeIn(ctx context.Context) purpose {
	switch {
	case !sizing.HeadroomAllowed(ctx):
		return forValue
	case sizing.WriteRequired(ctx):
		return forDeletion
	}
	return forJoin
}

// room is what is free on the store's file system. It is safe for concurrent
// use.
type room struct {
	fs  vfs.FS
	dir string

	credit atomic.Int64 // what may be written before the next question
	asked  atomic.Int64 // when it was, in Unix nanoseconds
	short  atomic.Int64 // until when a compaction's failure is remembered, too

	ledger atomic.Pointer[ledger] // of the open database

	wanted chan struct{} // receives when a write reaches the reserve

	mu    sync.Mutex // guards what was answered last
	usage vfs.DiskUsage
	known bool
}

func newRoom(fs vfs.FS, dir string) *room {
	r := &room{fs: fs, dir: dir, wanted: make(chan struct{}, 1)}
	r.ask()
	return r
}

// ask asks the file system. Where it has no answer, there is room.
func (r *room) ask() (usage vfs.DiskUsage, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	usage, err := r.fs.GetDiskUsage(r.dir)
	r.usage, r.known = usage, err == nil && usage.TotalBytes > 0
	r.asked.Store(time.Now().UnixNano())
	spare := int64(1) << 30
	if r.known {
		spare = int64(usage.AvailBytes) - r.kept(forValue, usage)
	}
	r.credit.Store(max(0, spare/4))
	return r.usage, r.known
}

// reserve returns how many bytes are kept free of values.
func reserve(usage vfs.DiskUsage) int64 {
	return int64(min(usage.TotalBytes/reserveShare, maxReserve))
}

// kept returns how many bytes a write must leave free.
func (r *room) kept(what purpose, usage vfs.DiskUsage) int64 {
	kept := reserve(usage) / int64(what)
	if l := r.ledger.Load(); l != nil && what == forValue {
		stored := min(l.load().bytes, int64(usage.UsedBytes)) // the data may be compressed
		kept = max(kept, reserve(usage)/int64(forJoin)+stored/headroomShare)
	}
	return kept
}

// total returns how large the file system is; a very large number where that is
// not known.
func (r *room) total() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.known {
		return 1 << 60
	}
	return int64(r.usage.TotalBytes)
}

// reserved returns the size of the reserve.
func (r *room) reserved() int64 { return reserve(vfs.DiskUsage{TotalBytes: uint64(r.total())}) }

// noteShort notes that a compaction had no room.
func (r *room) noteShort() { r.short.Store(time.Now().Add(shortAge).UnixNano()) }

// admit returns ErrFull where there is no room to write about so many bytes at a time.
func (r *room) admit(what purpose, size int64, at time.Time) error {
	now := at.UnixNano()
	short := now < r.short.Load()
	if r.credit.Add(-written*size) >= 0 && now-r.asked.Load() < int64(pollAge) && !short {
		return nil
	}
	usage, known := r.ask()
	if !known {
		return nil
	}
	left := int64(usage.AvailBytes) - written*size
	if left < r.kept(forValue, usage) || short {
		sleep.Wake(r.wanted)
	}
	if left >= r.kept(what, usage) && (what != forValue || !short) {
		return nil
	}
	return fmt.Errorf("%w: %s", kv.ErrFull, r.describe())
}

// admit is [room.admit], except that it does not refuse a deletion because of a compaction in progress.
func (e *engine) admit(what purpose, size int64, at time.Time) error {
	err := e.room.admit(what, size, at)
	if err == nil || what != forDeletion {
		return err
	}
	// A compaction may grow or finish while the file system is asked, so it is measured on both sides.
	before := e.temporaryBytes()
	usage, known := e.room.ask()
	temporary := max(before, e.temporaryBytes())
	left := int64(usage.AvailBytes) - written*size
	if known && left >= e.room.kept(forPurge, usage) && left+temporary >= e.room.kept(forDeletion, usage) {
		return nil
	}
	return err
}

// temporaryBytes returns the size of the tables that are being written, or were replaced and are not yet removed.
func (e *engine) temporaryBytes() int64 {
	m := e.db.Metrics()
	return m.Compact.InProgressBytes + int64(m.Table.Local.ZombieSize+m.Table.Local.ObsoleteSize)
}

// spares reports whether a compaction may write so many bytes.
func (r *room) spares(size int) bool {
	usage, err := r.fs.GetDiskUsage(r.dir) // not ask: values get no credit by it
	return err != nil || usage.TotalBytes == 0 ||
		int64(usage.AvailBytes)-int64(size) >= reserve(usage)/int64(forUpkeep)
}

// Room implements [kv.Bounded]: what is free on the file system, but for the reserve.
func (s *Store) Room() (free, total int64) {
	usage, err := s.room.fs.GetDiskUsage(s.room.dir) // not ask: values get no credit by it
	if err != nil {
		return 0, 0
	}
	kept := s.room.kept(forValue, usage)
	return max(0, int64(usage.AvailBytes)-kept), int64(usage.TotalBytes) - kept
}

// Full returns [kv.ErrFull] with the reason if the store is read-only, or has next to no space for values.
func (s *Store) Full() error {
	if e := s.now.Load().engine; e != nil && e.readOnly {
		return s.room.refusal()
	}
	free, total := s.Room()
	if free < min(total/100, 1<<20) || time.Now().UnixNano() < s.room.short.Load() {
		return fmt.Errorf("%w: %s", kv.ErrFull, s.room.describe())
	}
	return nil
}

// roomy reports whether so many bytes can be written. It tries, for a quota or the
// number of files may forbid what the free space allows.
func (r *room) roomy(size int64) bool {
	if usage, known := r.ask(); known && int64(usage.AvailBytes) <= size {
		return false
	}
	path := r.fs.PathJoin(r.dir, trialName)
	f, err := r.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return false
	}
	chunk := make([]byte, 64<<10)
	for ; size > 0 && err == nil; size -= int64(len(chunk)) {
		_, _ = rand.Read(chunk) // what compresses may take no room
		_, err = f.Write(chunk)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), r.fs.Remove(path)) == nil
}

// refusal is ErrFull with why nothing at all can be written.
func (r *room) refusal() error {
	usage, known := r.ask()
	if known && int64(usage.AvailBytes) <= reserve(usage) {
		return fmt.Errorf("%w: %s", kv.ErrFull, r.describe())
	}
	return fmt.Errorf("%w: the file system of %s rejects writes although it has %s left: check the quota and free inodes (df -i on Unix)",
		kv.ErrFull, r.dir, humanize.IBytes(usage.AvailBytes))
}

// describe says how full the disk is.
func (r *room) describe() string {
	usage, _ := r.ask()
	return fmt.Sprintf("the file system of %s has %s of %s left, and %s are reserved for deletes and compaction",
		r.dir, humanize.IBytes(usage.AvailBytes), humanize.IBytes(usage.TotalBytes), humanize.IBytes(uint64(r.kept(forValue, usage))))
}
