package coordinator

import (
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/keytable"
)

// none stands for the index of an operation that does not exist.
const none = keytable.None

// keyLinks links the operations of a batch that have the same key. Its slices are indexed by operation.
type keyLinks struct {
	ops      []kv.Op
	previous []int
	next     []int
	latest   keytable.Table
}

var keyLinksPool = sync.Pool{New: func() any { return new(keyLinks) }}

// newKeyLinks returns links in which no operation is linked yet. The caller must free them.
func newKeyLinks(ops []kv.Op) *keyLinks {
	l := keyLinksPool.Get().(*keyLinks)
	l.ops = ops
	l.latest.Reset(len(ops))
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
	previous = l.latest.Swap(l.ops, at)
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
	*l = keyLinks{previous: l.previous[:0], next: l.next[:0], latest: l.latest}
	keyLinksPool.Put(l)
}
