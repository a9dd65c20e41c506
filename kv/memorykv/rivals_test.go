package memorykv

import (
	"sync"
	"testing"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// lockedMap is the naive baseline for the benchmarks: a map with a lock.
type lockedMap struct {
	mu sync.RWMutex // guards m
	m  map[string]mapEntry
}

// mapEntry is an Entry that is kept in a map.
type mapEntry struct {
	value, contentType string
	version            kv.Version
	expires            int64
	deleted            bool
}

func newLockedMap() *lockedMap { return &lockedMap{m: map[string]mapEntry{}} }

func (l *lockedMap) get(key, dst []byte) kv.Entry {
	l.mu.RLock()
	defer l.mu.RUnlock()
	e := l.m[string(key)]
	return kv.Entry{
		Key: key, Value: append(dst[:0], e.value...), Version: e.version,
		Expires: e.expires, ContentType: e.contentType, Deleted: e.deleted,
	}
}

func (l *lockedMap) put(e *kv.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.m[string(e.Key)]; e.Version.Compare(old.version) > 0 {
		l.m[string(e.Key)] = mapEntry{string(e.Value), e.ContentType, e.Version, e.Expires, e.Deleted}
	}
}

func filledMap(b *testing.B, keys keySet) *lockedMap {
	b.Helper()
	before, _ := heap()
	l := newLockedMap()
	for i := range keys.len() {
		e := benchEntry(keys.at(i), 1)
		l.put(&e)
	}
	after, gc := heap()
	b.Cleanup(func() {
		b.ReportMetric(float64(after-before)/float64(keys.len()), "B/record")
		b.ReportMetric(float64(gc.Microseconds())/1000, "gc-ms")
	})
	return l
}

// bareArena is the benchmarks' lower bound: one open-addressed index over one array of records, in huge pages if
// available. It cannot grow, delete, resize a record or be used concurrently. Any extra time that the store takes is
// the cost of its other features.
type bareArena struct {
	slots []slot // a tag, and the offset of a record
	bytes []byte
	used  int
	dict  dictionary
}

func newBareArena(records int) *bareArena {
	const record = 128 // more than each takes
	a := &bareArena{
		slots: make([]slot, records*8/7),
		bytes: make([]byte, records*record),
		used:  1, // so that no slot is 0
	}
	slots := unsafe.Slice((*byte)(unsafe.Pointer(&a.slots[0])), len(a.slots)*8)
	for _, b := range [][]byte{slots, a.bytes} {
		for at := 0; at < len(b); at += heapStep {
			askHuge(uintptr(unsafe.Pointer(&b[at])) &^ (heapStep - 1))
		}
	}
	return a
}

// find returns the slot of key, or the empty one where it belongs.
func (a *bareArena) find(key []byte) (s *slot, tag uint32) {
	h := xxhash.Sum64(key)
	tag = uint32(h)
	for i := int(h >> 32 * uint64(len(a.slots)) >> 32); ; i = (i + 1) % len(a.slots) {
		s := &a.slots[i]
		if *s == 0 || s.tag() == tag && keyEquals(a.bytes[s.loc():], key) {
			return s, tag
		}
	}
}

func (a *bareArena) get(key, dst []byte) (e kv.Entry) {
	if s, _ := a.find(key); *s != 0 {
		a.dict.read(a.bytes[s.loc():], key, dst[:0], &e)
	}
	return e
}

func (a *bareArena) put(e *kv.Entry) {
	s, tag := a.find(e.Key)
	d := a.dict.draft(e)
	if *s == 0 {
		*s = newSlot(tag, location(a.used))
		a.used += d.size
	}
	d.write(a.bytes[s.loc():][:d.size])
}

func filledArena(keys keySet) *bareArena {
	a := newBareArena(keys.len())
	for i := range keys.len() {
		e := benchEntry(keys.at(i), 1)
		a.put(&e)
	}
	return a
}
