// Package keytable finds the operations of a batch that have the same key, without copying any key.
package keytable

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/kv"
)

// None stands for the index of an operation that does not exist.
const None = -1

// Table is a hash table that has the index of one operation for each key. It must be reset before its first use, and
// all calls between two resets must pass the same operations. It is not safe for concurrent use.
type Table struct {
	slots []int32 // A slot has an index plus one, or 0 if it is free. Collisions are resolved by linear probing.
}

// Reset empties the table, and makes it large enough for a number of keys. It reuses the table's memory.
func (t *Table) Reset(keys int) {
	size := 2 << bits.Len(uint(keys))
	t.slots = slices.Grow(t.slots[:0], size)[:size]
	clear(t.slots)
}

// Swap stores an operation's index under its key, and returns the index that was there, or [None].
func (t *Table) Swap(ops []kv.Op, at int) (previous int) {
	slot := t.find(ops, ops[at].Key)
	previous = int(*slot) - 1
	*slot = int32(at + 1)
	return previous
}

// Add stores an operation's index unless its key has one, and returns the key's index.
func (t *Table) Add(ops []kv.Op, at int) (first int) {
	slot := t.find(ops, ops[at].Key)
	if *slot == 0 {
		*slot = int32(at + 1)
	}
	return int(*slot) - 1
}

// find returns the slot of a key, or the free one that it should get.
func (t *Table) find(ops []kv.Op, key []byte) *int32 {
	mask := uint64(len(t.slots) - 1)
	slot := xxhash.Sum64(key) >> 32 & mask // The lower bits choose the partition, so a batch may have them in common.
	for t.slots[slot] != 0 && !bytes.Equal(ops[t.slots[slot]-1].Key, key) {
		slot = (slot + 1) & mask
	}
	return &t.slots[slot]
}
