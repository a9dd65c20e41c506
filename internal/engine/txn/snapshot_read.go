package txn

import (
	"bytes"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

// The size of a part of a large collection. A part exceeds PartBytes only if it has one element.
const (
	PartBytes    = 128 << 10
	partElements = 4096
)

// savedKeysBytes is about the most that one answer has of saved keys.
const savedKeysBytes = 1 << 20

// The requests of snapshotProgram. Its answer starts with why the snapshot is lost, or "".
const (
	snapshotOpen  = iota // answers with lastWrite
	snapshotTouch        // only keeps it open
	snapshotKeys         // takes the reader's position and a range
	snapshotPart         // takes a type, a stub and an index
	snapshotClose
)

// snapshotID comes with each request, so that another executor can open the same snapshot.
type snapshotID struct {
	id         uint64
	lastWrite  uint64 // the journal's at the opening
	partitions int
	prefix     []byte // of the keys, in any database
}

func (id *snapshotID) positionOf(key []byte) position {
	return position{kv.Partition(key, id.partitions), key}
}

func (id *snapshotID) request(kind int) (e Encoder) {
	e.Int(kind)
	e.Uint(id.id)
	e.Uint(id.lastWrite)
	e.Int(id.partitions)
	e.Bytes(id.prefix)
	return e
}

func (e *Encoder) position(p position) {
	e.Int(p.partition)
	e.Bytes(p.key)
}

func (d *Decoder) position() position { return position{d.Int(), d.Bytes()} }

// serveSnapshot writes nothing, and repeating it changes nothing.
func serveSnapshot(tx *Tx, args [][]byte) (_ []byte, err error) {
	d, e := Decode(bytes.Join(args, nil)), tx.b.e
	kind, id := d.Int(), snapshotID{id: d.Uint(), lastWrite: d.Uint(), partitions: d.Int(), prefix: d.Bytes()}
	if d.Err() != nil || id.partitions < 1 || id.partitions > ring.MaxPartitions {
		return nil, errMalformed
	}
	var answer Encoder
	s := e.snapshots[id.id]
	switch {
	case kind == snapshotClose:
		delete(e.snapshots, id.id)
		return nil, nil
	case s != nil:
	case kind == snapshotOpen, id.lastWrite == e.journal.lastWrite:
		s = newSnapshot(e, &id)
		e.snapshots[id.id] = s
	default:
		answer.Text("the transaction executor has changed, or did not hear from the export for a minute")
		return answer, nil
	}
	s.heard = time.Now()
	answer.Text(s.failure)
	switch {
	case s.failure != "":
	case kind == snapshotOpen:
		answer.Uint(s.lastWrite)
	case kind == snapshotKeys:
		s.advance(d.position())
		s.appendKeys(tx, &answer, d.position())
	case kind == snapshotPart:
		var part []byte
		part, err = readPart(&snapshotPages{pages: (*pages)(tx), of: s}, collection.Type(d.Uint()), d.Bytes(), d.Int())
		answer.Bytes(part)
	}
	return answer, errors.Join(err, d.Err())
}

// One request returns at most maxSavedKeys, of which it may have to fetch maxUnreadKeys.
const maxSavedKeys, maxUnreadKeys = 10_000, 256

// savedBefore yields the saved keys in order, from the reader's position up to end, excluded.
func (s *snapshot) savedBefore(end position) iter.Seq[position] {
	return func(yield func(position) bool) {
		for partition := s.behind.partition; partition <= min(end.partition, s.partitions); partition++ {
			for _, key := range slices.Sorted(maps.Keys(s.keys[partition])) {
				if at := (position{partition, []byte(key)}); at.compare(end) >= 0 || !yield(at) {
					return
				}
			}
		}
	}
}

// appendKeys appends the saved keys from the reader's position up to end, excluded. Before them it
// appends where it has stopped, which may be earlier.
func (s *snapshot) appendKeys(tx *Tx, answer *Encoder, end position) {
	var saved []position
	unread := 0
	for at := range s.savedBefore(end) {
		if len(saved) == maxSavedKeys || unread == maxUnreadKeys {
			end = at
			break
		}
		if saved = append(saved, at); s.keys[at.partition][string(at.key)] == nil {
			unread++
			tx.Prefetch(at.key)
		}
	}
	var found Encoder
	for _, at := range saved {
		if len(found) > savedKeysBytes {
			end = at
			break
		}
		e := s.keys[at.partition][string(at.key)]
		if e == nil { // reading it reveals a blind write over its claim
			slot := tx.key(at.key)
			if slot == nil {
				continue
			}
			e = &slot.entry
		}
		found.Bytes(at.key)
		found.Entry(e)
	}
	answer.position(end)
	*answer = append(*answer, found...)
}

// snapshotPages reads pages as of a snapshot. It must not be written to.
type snapshotPages struct {
	*pages
	of     *snapshot
	stored map[collection.PageID]*slot // of the tree, as read from the stores
}

// elsewhere reports whether a tree belongs to another journal. That is paused and has stored its pages, so they need no handoff.
func (p *snapshotPages) elsewhere(tree collection.TreeID) bool {
	if p.err == nil && !p.owns(tree) && isForeign(p.err) && isForeign(p.w.failed[string(pageKey(nil, tree, 0))]) {
		p.err = nil // the stored header says so, not one that this executor has yet to store
		return true
	}
	return false
}

func (p *snapshotPages) Prefetch(tree collection.TreeID, ids ...collection.PageID) {
	if p.elsewhere(tree) {
		p.readStored(tree, ids...)
	} else {
		p.pages.Prefetch(tree, ids...)
	}
}

// readStored bypasses the cache. It aborts the run after an error.
func (p *snapshotPages) readStored(tree collection.TreeID, ids ...collection.PageID) {
	if p.stored == nil {
		p.stored = map[collection.PageID]*slot{}
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(id collection.PageID) bool { return p.stored[id] != nil })
	ops := make([]kv.Op, len(ids))
	for i, id := range ids {
		ops[i] = readOp(pageKey(nil, tree, id))
	}
	for i, r := range p.w.l.doAll(p.ctx, ops) {
		if err := readError(&r); err != nil {
			(*Tx)(p.pages).Abort(notApplied(err))
		}
		p.stored[ids[i]] = pageSlot(ops[i].Key, &r)
	}
}

func (p *snapshotPages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	if t := p.of.trees[tree]; t != nil && t.pages[id] != nil {
		return t.pages[id], nil
	}
	var s *slot
	if !p.elsewhere(tree) {
		if p.read(tree, id) == nil {
			return nil, p.err
		}
		s = p.w.cache.pages[string(pageKey(nil, tree, id))]
	}
	if s == nil || s.unread { // in the second case, an earlier request of this batch is overwriting it
		p.readStored(tree, id)
		s = p.stored[id]
	}
	if p.err == nil && s.entry.Deleted {
		return nil, errDamaged
	}
	return s.entry.Value, p.err
}

// readPart returns the elements of a tree from an index on, as an inline collection.
func readPart(p collection.Pages, t collection.Type, stub []byte, from int) (_ []byte, err error) {
	defer collection.Recover(&err)
	c, err := collection.OpenPaged(t, stub, p)
	if err != nil {
		return nil, err
	}
	if from < 0 || from >= c.Len() {
		return nil, errMalformed
	}
	likely := min(partElements, 1+PartBytes/max(1, c.Size()/c.Len())) // all of these are prefetched
	var elements []collection.Element
	size := 0
	for e := range c.Range(from, min(from+likely, c.Len())) {
		if size += len(e.Name) + len(e.Value); size > PartBytes && len(elements) > 0 {
			break
		}
		elements = append(elements, e)
	}
	return encodeElements(t, elements), nil
}

// encodeElements returns the inline form of elements, in the order given.
func encodeElements(t collection.Type, elements []collection.Element) []byte {
	c := collection.New(t)
	c.Splice(0, 0, elements...)
	return c.Bytes()
}
