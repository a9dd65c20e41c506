package keyscan

import (
	"cmp"
	"sync"
)

const (
	// generationBytes limits each of a table's two generations.
	generationBytes = 1 << 20
	// bookmarkBytes is about the memory of a bookmark without its key.
	bookmarkBytes = 96
)

// table holds the keys of a node's latest cursors. The zero value is empty, and it is safe for concurrent use.
type table struct {
	mu          sync.Mutex // guards all fields
	recent, old map[Cursor]string
	recentBytes int
}

// get returns the key of a cursor, or "".
func (t *table) get(c Cursor) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.recent[c], t.old[c])
}

// add records a place. It returns false if the same cursor stands for another key.
func (t *table) add(p Place) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if key, ok := t.recent[p.Cursor]; ok {
		return key == p.key
	}
	if key, ok := t.old[p.Cursor]; ok && key != p.key {
		return false
	}
	size := bookmarkBytes + len(p.key)
	if t.recent == nil || t.recentBytes+size > generationBytes {
		t.old = t.recent
		t.recent = map[Cursor]string{}
		t.recentBytes = 0
	}
	t.recent[p.Cursor] = p.key
	t.recentBytes += size
	return true
}
