package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/sums"
)

const (
	// A call of Apply is committed in pieces of at most so many keys and bytes,
	// so that what it takes of memory does not depend on its size. One entry
	// may be larger.
	pieceKeys  = 4096
	pieceBytes = 2 << 20
	// bulkKeys is from how many keys on a piece is taken for a part of a load. It leaves the row
	// cache to what clients use.
	bulkKeys = 512
	// overhead is about what an entry takes beside its key and value.
	overhead = 64
)

// Apply implements [kv.Store]. Where ctx ends, it returns ctx's error between
// two pieces of a large call; it does not end a wait for the disk. A value that
// there is no room for does not keep it from the entries behind.
func (s *Store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	clear(done)
	e, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer e.users.leave()
	b := works.Get().(*work)
	defer b.release()
	b.engine = e
	b.entries = entries
	b.done = done
	b.purpose = purposeIn(ctx)
	return b.apply(ctx)
}

// work is what one Apply works on, or one Purge: then the entries are keys and
// versions only.
type work struct {
	*engine
	entries []kv.Entry
	done    []kv.Applied // of an Apply; may be nil
	purged  []bool       // of a Purge; may be nil

	purpose purpose         // of its values
	caller  context.Context // It says whether the call belongs to a repair.

	places  []place
	locks   []uint32         // the stripes of a piece, sorted
	key     []byte           // of the database, for the entry at hand
	header  []byte           // its encoding up to the value
	record  []byte           // one of its records in the change index
	row     [maxRow]byte     // what the cache has of it
	old     head             // the entry that it replaces
	before  *pebble.Iterator // while reading, once it is needed
	batch   *pebble.Batch
	sent    bool      // the batch was, for it was not empty
	bulk    bool      // see bulkKeys
	loading bool      // see load.go
	ahead   bool      // the cache has a part of the batch, which is not committed yet
	began   time.Time // of the batch
	delta   counts
	// These have the records of the expiry index, the changes and the lists. They go at the end of batch, because a
	// memtable takes keys faster in order.
	expiries, changed, listed pebble.Batch
	// keyChanges has the records of the key index, which follow those.
	keyChanges []keyChange
	// soonest is the first key that the piece adds to the index of expiries.
	soonest []byte
	full    error // the first refusal for want of room
	unread  error // the first failure to read what is held

	observed   observation
	summarized sums.Record
}

// place is where an entry belongs.
type place struct {
	of        *work // whose entry it is
	index     int32 // in its entries
	order     int32 // of that work among those of a group
	partition int32
	stripe    uint32
	prefix    uint64 // the first bytes of the key, which decide most comparisons
}

var works = sync.Pool{New: func() any { return new(work) }}

func (w *work) release() {
	if cap(w.places) > 4*pieceKeys {
		return // too large to be kept
	}
	w.engine, w.entries, w.done, w.purged, w.full, w.unread = nil, nil, nil, nil, nil, nil
	w.old = head{}
	w.caller = nil
	w.loading = false
	works.Put(w)
}

// apply applies the entries.
func (w *work) apply(ctx context.Context) error {
	return w.inPieces(ctx, (*work).applyPiece)
}

// inPieces commits the entries, sorted by key and those of a key as they came,
// in pieces.
func (w *work) inPieces(ctx context.Context, commit func(*work, []place) error) error {
	if err := w.writable(); err != nil {
		return err
	}
	w.caller = ctx
	w.place()
	for rest := w.places; len(rest) > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		n := w.pieceLen(rest)
		large := w.largeBytesOf(rest[:n])
		if err := w.largeWrites.Enter(ctx, large); err != nil {
			return err
		}
		err := commit(w, rest[:n])
		w.largeWrites.Leave(large)
		if err != nil {
			for _, p := range rest[:n] {
				w.report(p.index, kv.Applied{})
				w.reportPurged(p.index, false)
			}
			return err
		}
		if w.unread != nil && !errors.Is(w.unread, damage.ErrPartition) { // Damage fails only its own partition.
			return w.unread
		}
		rest = rest[n:]
	}
	return cmp.Or(w.unread, w.full)
}

// largeBytesOf returns the size of the large values that a piece writes or replaces.
func (w *work) largeBytesOf(places []place) (bytes int) {
	for _, p := range places {
		e := w.entry(p)
		bytes += max(budget.GateWeight(len(e.Value)), w.largeReads.Expected(e.Key))
	}
	return bytes
}

func (w *work) report(index int32, done kv.Applied) {
	if w.done != nil {
		w.done[index] = done
	}
}

func (w *work) entry(p place) *kv.Entry { return &w.entries[p.index] }

func (p place) key() []byte { return p.of.entry(p).Key }

// place finds the places of the entries, and sorts them.
func (w *work) place() {
	w.places = w.places[:0]
	for i := range w.entries {
		key := w.entries[i].Key
		var prefix [8]byte
		copy(prefix[:], key)
		w.places = append(w.places, place{
			of:        w,
			index:     int32(i),
			partition: int32(kv.Partition(key, w.partitions)),
			stripe:    w.stripe(key),
			prefix:    binary.BigEndian.Uint64(prefix[:]),
		})
	}
	sortPlaces(w.places)
}

func sortPlaces(places []place) {
	slices.SortFunc(places, func(a, b place) int {
		if a.partition != b.partition {
			return int(a.partition) - int(b.partition)
		}
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}
		if c := bytes.Compare(a.key(), b.key()); c != 0 {
			return c
		}
		if a.order != b.order {
			return int(a.order) - int(b.order)
		}
		return int(a.index) - int(b.index)
	})
}

// pieceLen returns how many of the places are one piece: all those of a key,
// or none.
func (w *work) pieceLen(places []place) int {
	size, keys := 0, 0
	for n := 0; n < len(places); keys++ {
		next, largest := n+runLen(places[n:]), 0
		for _, p := range places[n:next] {
			e := w.entry(p)
			largest = max(largest, int(sizeOf(e)))
		}
		size += largest
		if n > 0 && (keys == pieceKeys || size > pieceBytes) {
			return n
		}
		n = next
	}
	return len(places)
}

// sizeOf returns about how many bytes an entry takes.
func sizeOf(e *kv.Entry) int64 { return int64(overhead + len(e.Key) + len(e.Value)) }

// runLen returns how many of the places, from the first on, have its key.
func runLen(places []place) int {
	n := 1
	for n < len(places) && places[n].prefix == places[0].prefix && bytes.Equal(places[n].key(), places[0].key()) {
		n++
	}
	return n
}

// applyKey offers entries of one key, in order, and puts the one that wins into
// the batch.
func (w *work) applyKey(places []place) error {
	if places = w.passGate(places); len(places) == 0 {
		return nil
	}
	p := places[0]
	w.key = appendEntryKey(w.key[:0], int(p.partition), p.key())
	old, err := w.held()
	if err != nil {
		for _, p := range places {
			p.of.unread = cmp.Or(p.of.unread, err)
		}
		return nil
	}
	var now kv.Entry // what is held, as far as Supersedes needs it
	if old != nil {
		now = old.Entry
	}
	var winner *kv.Entry
	for _, p := range places {
		e := p.of.entry(p)
		if (winner != nil || old != nil) && !e.Supersedes(&now) {
			p.of.report(p.index, kv.Applied{Held: now.Version, Was: now.Version})
			continue
		}
		size := sizeOf(e)
		if old == nil {
			size += keyRecordBytes(e.Key)
		}
		if err := w.admit(p.of.purposeOf(e), size, w.began); err != nil {
			p.of.full = cmp.Or(p.of.full, err)
			continue
		}
		p.of.report(p.index, kv.Applied{Held: e.Version, Was: now.Version})
		now, winner = *e, e
	}
	if winner == nil {
		return nil
	}
	return w.stage(int(p.partition), old, winner)
}

// passGate returns those places of one key whose callers may use its partition, and fails the others.
func (w *work) passGate(places []place) []place {
	partition := int(places[0].partition)
	if !w.gate.IsClosed(partition) {
		return places
	}
	return slices.DeleteFunc(slices.Clone(places), func(p place) bool {
		err := w.gate.Check(p.of.caller, partition)
		p.of.unread = cmp.Or(p.of.unread, err)
		return err != nil
	})
}

// held returns the head of the entry under w.key, or nil if there is none. It has no value, and is valid
// until the next call.
func (w *work) held() (*head, error) {
	key := w.key[entryHeader:]
	if cached, found := w.cached.head(key, &w.row); found {
		w.old = cached
		w.old.Value = nil
		return &w.old, nil
	}
	if w.cached.isAbsent(key) {
		return nil, nil
	}
	data, found, err := w.find()
	if err != nil {
		return nil, w.mapError("read the previous entry", err)
	}
	if !found {
		return nil, nil
	}
	old, err := kv.ParseEntry(data)
	if err != nil {
		return nil, w.corrupt(err)
	}
	w.old = headOf(&old)
	w.old.Key = key
	w.old.Value = nil
	return &w.old, nil
}

// stage puts into the batch all that goes with one entry taking the place of
// another. Either may be nil, but not both: there was none, or none is to be.
// The key is in w.key.
func (w *work) stage(partition int, old *head, now *kv.Entry) error {
	encoded, err := w.stageEntry(now)
	if err != nil {
		return w.mapError("write an entry", err)
	}
	w.largeReads.Record(w.key[entryHeader:], len(encoded))
	if old == nil {
		w.cached.absent.Remove(now.Key)
	}
	switch {
	case now == nil:
		w.cached.remove(old.Key)
	case w.loading && old == nil: // The preload caches it later.
	case w.bulk:
		w.ahead = true
		w.cached.put(now, nil, &w.row)
	default:
		w.ahead = true
		w.cached.put(now, encoded, &w.row)
	}
	w.delta.replace(old, now)
	w.notify(partition, old, now)
	added, err := stageExpiry(&w.expiries, partition, old, now)
	if err != nil {
		return w.mapError("write an expiry", err)
	}
	if added != nil && (w.soonest == nil || bytes.Compare(added, w.soonest) < 0) {
		w.soonest = added
	}
	w.garbage.replace(old, now)
	if w.skipDerived {
		return nil
	}
	if err := w.stageDerived(partition, old, now); err != nil {
		return w.mapError("write derived records", err)
	}
	return nil
}

// stageEntry encodes an entry directly into the batch, or deletes w.key if it is nil. The encoding is
// valid until the batch changes.
func (w *work) stageEntry(now *kv.Entry) (encoded []byte, err error) {
	if now == nil {
		return nil, w.batch.Delete(w.key, nil)
	}
	described := *now
	described.Value = nil
	w.header = kv.AppendEntry(w.header[:0], &described)
	size := len(w.header) + len(now.Value)
	if err := w.sizeBatch(size); err != nil {
		return nil, err
	}
	op := w.batch.SetDeferred(len(w.key), size)
	copy(op.Key, w.key)
	copy(op.Value, w.header)
	copy(op.Value[len(w.header):], now.Value)
	return op.Value, op.Finish()
}

// sizeBatch allocates the batch for an entry that is a piece by itself. Pebble would round its size up
// to a power of two, which doubles it for a value at the limit.
func (w *work) sizeBatch(entryBytes int) error {
	const otherBytes = 1 << 10 // the counts, and the lengths of the records
	if entryBytes <= pieceBytes || !w.batch.Empty() {
		return nil
	}
	const keyCopies = 8 // the entry, its old and new expiry, and its derived records
	return w.batch.SetRepr(make([]byte, batchrepr.HeaderLen, entryBytes+keyCopies*len(w.key)+otherBytes))
}
