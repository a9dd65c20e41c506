package coordinator

import (
	"bytes"
	"math/bits"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// none stands for the index of an operation that does not exist.
const none = -1

// keyLinks links the operations of a batch that have the same key. Its slices are indexed by operation.
type keyLinks struct {
	ops      []kv.Op
	previous []int
	next     []int
	// latest is a hash table with linear probing. A slot has the index of a key's last operation so far, plus one.
	latest []int32
}

var keyLinksPool = sync.Pool{New: func() any { return new(keyLinks) }}

// newKeyLinks returns links in which no operation is linked yet. The caller must free them.
func newKeyLinks(ops []kv.Op) *keyLinks {
	l := keyLinksPool.Get().(*keyLinks)
	l.ops = ops
	slots := 2 << bits.Len(uint(len(ops)))
	l.latest = slices.Grow(l.latest, slots)[:slots]
	clear(l.latest)
	return l
}

// linkKeys returns the links of all operations. The caller must free them.
func linkKeys(ops []kv.Op) *keyLinks {
	l := newKeyLinks(ops)
	for range ops {
		l.linkNext()
	}
	return l
}

// linkNext links the first operation that is not linked yet. It returns the previous one on its key, or none.
func (l *keyLinks) linkNext() (previous int) {
	at := len(l.previous)
	key := l.ops[at].Key
	mask := uint64(len(l.latest) - 1)
	slot := xxhash.Sum64(key) >> 32 & mask // The lower bits choose the partition, so a batch may have them in common.
	for l.latest[slot] != 0 && !bytes.Equal(l.ops[l.latest[slot]-1].Key, key) {
		slot = (slot + 1) & mask
	}
	previous = int(l.latest[slot]) - 1
	l.latest[slot] = int32(at + 1)
	l.previous = append(l.previous, previous)
	l.next = append(l.next, none)
	if previous != none {
		l.next[previous] = at
	}
	return previous
}

// isFirst reports whether an operation is the first on its key.
func (l *keyLinks) isFirst(at int) bool { return l.previous[at] == none }

// anyFrom reports whether an operation, or a later one on its key, satisfies a condition.
func (l *keyLinks) anyFrom(at int, condition func(*kv.Op) bool) bool {
	for ; at != none; at = l.next[at] {
		if condition(&l.ops[at]) {
			return true
		}
	}
	return false
}

func (l *keyLinks) free() {
	*l = keyLinks{previous: l.previous[:0], next: l.next[:0], latest: l.latest[:0]}
	keyLinksPool.Put(l)
}
