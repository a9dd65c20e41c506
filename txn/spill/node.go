package spill

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/thunderdb/thunderdb/internal/base/wire"
)

const (
	// nodeBytes is the space of a stored node. One with very long keys takes a multiple.
	nodeBytes = 4 << 10
	// inlineBytes is the largest value that is stored in its leaf.
	inlineBytes = 256
	// itemBytes is about the memory of an item without its key and value.
	itemBytes = 144
)

type node struct {
	leaf bool
	// dirty is set if the node or a descendant differs from its stored copy.
	dirty bool
	items []item
}

// item is an entry of a leaf, or refers to a child. In the second case, key is the lower bound of the child's keys.
type item struct {
	key, value []byte
	// child is nil unless the child is in memory.
	child *node
	// stored has the child or a large value, once that is spilled.
	stored block
}

func (it *item) memory() int { return itemBytes + len(it.key) + len(it.value) }

// memoryOf returns the memory of items and their descendants.
func memoryOf(items []item) int {
	total := 0
	for i := range items {
		total += items[i].memory()
		if child := items[i].child; child != nil {
			total += memoryOf(child.items)
		}
	}
	return total
}

// seek returns the index of the first item that can have key, or a higher one.
func (n *node) seek(key []byte) int {
	if n.leaf {
		return sort.Search(len(n.items), func(i int) bool { return bytes.Compare(n.items[i].key, key) >= 0 })
	}
	return sort.Search(len(n.items)-1, func(i int) bool { return bytes.Compare(n.items[i+1].key, key) > 0 })
}

// split moves the upper half of a full node to a new one, and returns the item for that.
func (n *node) split() (right item, ok bool) {
	const minItems = 4 // so that the tree stays shallow with very long keys
	if !n.dirty || len(n.items) < minItems || n.storedBytes() <= nodeBytes {
		return item{}, false
	}
	half := len(n.items) / 2
	sibling := &node{leaf: n.leaf, dirty: true, items: slices.Clone(n.items[half:])}
	n.items = slices.Clone(n.items[:half])
	return item{key: bytes.Clone(sibling.items[0].key), child: sibling}, true
}

// storedBytes estimates the size of the node's block.
func (n *node) storedBytes() int {
	const header, lengths, reference = 32, 5, 20
	size := header
	for i := range n.items {
		it := &n.items[i]
		size += lengths + len(it.key)
		if n.leaf && !it.stored.exists() && len(it.value) <= inlineBytes {
			size += len(it.value)
		} else {
			size += reference
		}
	}
	return size
}

// encode needs the node's children and large values to be stored.
func (n *node) encode() []byte {
	data := make([]byte, 1, nodeBytes)
	if n.leaf {
		data[0] = 1
	}
	data = binary.AppendUvarint(data, uint64(len(n.items)))
	for i := range n.items {
		it := &n.items[i]
		data = appendBytes(data, it.key)
		data = binary.AppendUvarint(data, it.stored.serial)
		if !it.stored.exists() {
			data = appendBytes(data, it.value)
			continue
		}
		data = binary.AppendUvarint(data, uint64(it.stored.offset))
		data = binary.AppendUvarint(data, uint64(it.stored.size))
		data = binary.AppendUvarint(data, uint64(it.stored.file))
	}
	return data
}

func appendBytes(data, b []byte) []byte {
	return append(binary.AppendUvarint(data, uint64(len(b))), b...)
}

// decodeNode needs no checks, because its input is authenticated.
func decodeNode(data []byte) *node {
	r := wire.Reader{Rest: data[1:]}
	count := r.Uvarint()
	n := &node{leaf: data[0] == 1, items: make([]item, count, count+1)}
	for i := range n.items {
		it := &n.items[i]
		it.key = slices.Clip(r.Take(r.Uvarint()))
		if serial := r.Uvarint(); serial != 0 {
			it.stored = block{serial: serial, offset: int64(r.Uvarint()), size: int(r.Uvarint()), file: int(r.Uvarint())}
		} else {
			it.value = slices.Clip(r.Take(r.Uvarint()))
		}
	}
	return n
}
