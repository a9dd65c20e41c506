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
	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

// The store follows these rules to avoid filling the disk:
//
//  1. It keeps some free space, the reserve, for flushes, compactions, deletions and metadata. Writes of values
//     fail with ErrFull if they would use the reserve, or if a compaction recently ran out of space.
//  2. Deletions must leave a quarter of the reserve free. Compactions must leave an eighth, and the space that
//     waiting flushes need. Purges free space, so they need leave only a sixteenth. For deletions, space that a
//     compaction holds temporarily counts as free, as long as a sixteenth really remains.
//  3. The measured free space is cached. It is measured again once a quarter of the space above the reserve has
//     been written, or after a second, because other programs also use the disk.
//  4. If the disk fills up anyway, the failed write breaks the guard (guard.go). The store is then reopened
//     read-only until there is space again (reopen.go).
//  5. A join may use half of the reserve; see sizing.AllowHeadroom. A large store refuses values earlier, so
//     that this headroom is at least a sixteenth of its data.
const (
	maxReserve    = 512 << 20
	reserveShare  = 5 // The reserve is at most 1/reserveShare of the file system.
	headroomShare = 16
	pollAge       = time.Second
	shortAge      = 2 * time.Second
	// written is how many times an entry is written before its first compaction: once to the write-ahead log,
	// and once to an SSTable.
	written = 2
)

// purpose is a write's priority when disk space is low. A write with purpose p must leave 1/p of the reserve
// free.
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

// purposeIn returns the disk space priority of values that are written with ctx.
func purposeIn(ctx context.Context) purpose {
	switch {
	case !sizing.HeadroomAllowed(ctx):
		return forValue
	case sizing.WriteRequired(ctx):
		return forDeletion
	}
	return forJoin
}

// room tracks the free space on the store's file system. It is safe for concurrent use.
type room struct {
	fs  vfs.FS
	dir string

	credit     atomic.Int64 // the bytes that may be written before free space is measured again
	spare      atomic.Int64 // the free bytes above the reserve, at the last measurement
	measuredAt atomic.Int64 // the time of the last measurement, in Unix nanoseconds
	// short is the time, in Unix nanoseconds, until which values are rejected because a compaction ran out of
	// space.
	short atomic.Int64

	ledger atomic.Pointer[ledger] // the counts of the open database

	wanted chan struct{} // signaled when a write would use the reserved space

	mu    sync.Mutex // guards usage and known
	usage vfs.DiskUsage
	known bool
}

func newRoom(fs vfs.FS, dir string) *room {
	r := &room{fs: fs, dir: dir, wanted: make(chan struct{}, 1)}
	r.measure()
	return r
}

// measure queries the file system's usage, and renews the write credit. If the query fails, known is false and
// the store assumes that there is enough space.
func (r *room) measure() (usage vfs.DiskUsage, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	usage, err := r.fs.GetDiskUsage(r.dir)
	r.usage = usage
	r.known = err == nil && usage.TotalBytes > 0
	r.measuredAt.Store(time.Now().UnixNano())
	spare := int64(1) << 30
	if r.known {
		spare = int64(usage.AvailBytes) - r.kept(forValue, usage)
	}
	r.spare.Store(max(0, spare))
	r.credit.Store(max(0, spare/4))
	return r.usage, r.known
}

// reserve returns the size in bytes of the free space that values may not use.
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

// total returns the size of the file system in bytes, or a very large number if it is unknown.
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

// noteShort records that a compaction ran out of space, so that values are rejected for shortAge.
func (r *room) noteShort() { r.short.Store(time.Now().Add(shortAge).UnixNano()) }

// admit returns ErrFull if writing about size bytes would leave less free space than the write's purpose
// requires. at is the current time.
func (r *room) admit(what purpose, size int64, at time.Time) error {
	now := at.UnixNano()
	short := now < r.short.Load()
	if r.credit.Add(-written*size) >= 0 && now-r.measuredAt.Load() < int64(pollAge) && !short {
		return nil
	}
	usage, known := r.measure()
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

// admit returns ErrFull if there is too little free space for a write. For a deletion, the space that running
// compactions hold temporarily counts as free.
func (e *engine) admit(what purpose, size int64, at time.Time) error {
	err := e.room.admit(what, size, at)
	if err == nil || what != forDeletion {
		return err
	}
	// A compaction may grow or finish while free space is measured, so take its size both before and after.
	before := e.temporaryBytes()
	usage, known := e.room.measure()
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

// spares reports whether there is enough free space for a compaction to write size bytes.
func (r *room) spares(size int) bool {
	usage, err := r.fs.GetDiskUsage(r.dir) // Calling measure would also renew the write credit.
	return err != nil || usage.TotalBytes == 0 ||
		int64(usage.AvailBytes)-int64(size) >= reserve(usage)/int64(forUpkeep)
}

// sparesBesideFlushes is like [room.spares], but counts what the flushes have yet to write as used. Unlike a
// compaction, a flush that runs out of space breaks the guard.
func (e *engine) sparesBesideFlushes(size int) bool {
	return e.room.spares(size + int(e.unflushed.Load()))
}

// Room implements [kv.Bounded]. It returns the free and total bytes of the file system, both excluding the
// space reserved for deletes and compactions. Both are 0 if the file system does not report its usage.
func (s *Store) Room() (free, total int64) {
	free, total = s.room.forValues()
	return max(0, free), total
}

// forValues returns the free and total bytes that values may use, or zeros if those are unknown. free is negative
// while the reserve is in use.
func (r *room) forValues() (free, total int64) {
	usage, err := r.fs.GetDiskUsage(r.dir) // Calling measure would also renew the write credit.
	if err != nil {
		return 0, 0
	}
	kept := r.kept(forValue, usage)
	return int64(usage.AvailBytes) - kept, int64(usage.TotalBytes) - kept
}

var _ ability.FullChecker = (*Store)(nil)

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

// probeWrite reports whether size bytes can be written. It writes a temporary file to find out, because a quota
// or a lack of inodes can prevent writes despite free space.
func (r *room) probeWrite(size int64) bool {
	if usage, known := r.measure(); known && int64(usage.AvailBytes) <= size {
		return false
	}
	path := r.fs.PathJoin(r.dir, trialName)
	f, err := r.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return false
	}
	chunk := make([]byte, 64<<10)
	for ; size > 0 && err == nil; size -= int64(len(chunk)) {
		_, _ = rand.Read(chunk) // A compressing file system would need no space for zeros.
		_, err = f.Write(chunk)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), r.fs.Remove(path)) == nil
}

// refusal returns an ErrFull that explains why the file system accepts no writes.
func (r *room) refusal() error {
	usage, known := r.measure()
	if known && int64(usage.AvailBytes) <= reserve(usage) {
		return fmt.Errorf("%w: %s", kv.ErrFull, r.describe())
	}
	return fmt.Errorf("%w: the file system of %s rejects writes although it has %s left: check the quota and free inodes (df -i on Unix)",
		kv.ErrFull, r.dir, humanize.IBytes(usage.AvailBytes))
}

// describe formats the free, total and reserved space for an error message.
func (r *room) describe() string {
	usage, _ := r.measure()
	return fmt.Sprintf("the file system of %s has %s of %s left, and %s are reserved for deletes and compaction",
		r.dir, humanize.IBytes(usage.AvailBytes), humanize.IBytes(usage.TotalBytes), humanize.IBytes(uint64(r.kept(forValue, usage))))
}
