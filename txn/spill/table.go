// Package spill provides a sorted table that can move from memory to temporary files.
//
// The files are encrypted and authenticated with a key that exists only in memory. The operating system removes them
// when they are closed, or when the process dies.
//
// Pebble does not fit here: it needs named files, which outlast a crash, spare space for compactions, and background
// goroutines, and it treats some write errors as fatal.
package spill

import (
	"bytes"
	"errors"
	"slices"
	"sync"
)

var errClosed = errors.New("the table is closed")

// Table is a sorted map that keeps the first value of each key. It is safe for concurrent use.
//
// It is a B+tree whose nodes are rewritten in place. So it needs no compaction, and repeated keys take no space.
type Table struct {
	mu     sync.Mutex // guards what follows
	root   item
	memory int
	files  files
	closed bool
}

// NewTable returns an empty table, which spills to the first of dirs that has space. The caller must close it.
func NewTable(dirs []*Dir) *Table {
	return &Table{root: item{child: &node{leaf: true}}, files: files{dirs: dirs}}
}

// Close frees the table's memory and files. Later reads and additions fail.
func (t *Table) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.root = item{}
	t.memory = 0
	t.files.close()
}

// Memory returns about how many bytes the table has in memory.
func (t *Table) Memory() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.memory
}

// CheckSpace returns an error if the table should be closed, because others need the space of its files.
func (t *Table) CheckSpace() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.files.checkSpace()
}

// Add adds a key in memory, unless the table has it. The table keeps both slices.
func (t *Table) Add(key, value []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, err := t.add(&t.root, item{key: key, value: value}); err != nil {
		return err
	}
	if right, ok := t.root.child.split(); ok {
		t.memory += t.root.memory() + right.memory()
		t.root = item{child: &node{items: []item{t.root, right}, dirty: true}}
	}
	return nil
}

func (t *Table) add(parent *item, entry item) (added bool, err error) {
	n, err := t.childOf(parent)
	if err != nil {
		return false, err
	}
	if parent.child == nil {
		parent.child = n
		t.memory += memoryOf(n.items)
	}
	i := n.seek(entry.key)
	if n.leaf {
		if i < len(n.items) && bytes.Equal(n.items[i].key, entry.key) {
			return false, nil
		}
		t.insert(n, i, entry)
		return true, nil
	}
	added, err = t.add(&n.items[i], entry)
	if !added {
		return false, err
	}
	n.dirty = true
	if right, ok := n.items[i].child.split(); ok {
		t.insert(n, i+1, right)
	}
	return true, nil
}

func (t *Table) insert(n *node, i int, it item) {
	n.items = slices.Insert(n.items, i, it)
	n.dirty = true
	t.memory += it.memory()
}

// childOf returns the node that an item refers to. It does not keep one that it has read.
func (t *Table) childOf(parent *item) (*node, error) {
	if t.closed {
		return nil, errClosed
	}
	if parent.child != nil {
		return parent.child, nil
	}
	data, err := t.files.read(parent.stored)
	if err != nil {
		return nil, err
	}
	return decodeNode(data), nil
}

// Get returns the value of a key. The caller must not change it.
func (t *Table) Get(key []byte) (value []byte, found bool, err error) {
	err = t.Scan(key, append(slices.Clip(key), 0), func(_, v []byte) bool {
		value = v
		found = true
		return false
	})
	return value, found, err
}

// Scan visits the keys in [from, to) in order, until visit returns false. visit may keep its arguments, but must not
// change them or use the table.
func (t *Table) Scan(from, to []byte, visit func(key, value []byte) bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, err := t.scan(&t.root, from, to, visit)
	return err
}

func (t *Table) scan(parent *item, from, to []byte, visit func(key, value []byte) bool) (more bool, err error) {
	n, err := t.childOf(parent)
	if err != nil {
		return false, err
	}
	for i := n.seek(from); i < len(n.items); i++ {
		switch it := &n.items[i]; {
		case bytes.Compare(it.key, to) >= 0:
			return false, nil
		case !n.leaf:
			more, err = t.scan(it, from, to, visit)
		case it.stored.exists():
			var value []byte
			value, err = t.files.read(it.stored)
			more = err == nil && visit(it.key, value)
		default:
			more = visit(it.key, it.value)
		}
		if !more {
			return false, err
		}
	}
	return true, nil
}

// DropBefore frees the memory of the keys below key. The caller must not read those any more.
func (t *Table) DropBefore(key []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n := t.root.child; n != nil; n = n.items[0].child {
		passed := n.seek(key)
		t.memory -= memoryOf(n.items[:passed])
		n.items = slices.Delete(n.items, 0, passed)
		n.dirty = true
		if n.leaf {
			return
		}
	}
}

// Spill moves the table to its files. After an error it is still complete, and partly in memory.
func (t *Table) Spill() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.memory == 0 {
		return nil
	}
	return t.spillChild(&t.root)
}

func (t *Table) spillChild(parent *item) error {
	n := parent.child
	if n == nil {
		return nil
	}
	if n.dirty {
		spillItem := t.spillChild
		if n.leaf {
			spillItem = t.spillValue
		}
		for i := range n.items {
			if err := spillItem(&n.items[i]); err != nil {
				return err
			}
		}
		if err := t.files.write(&parent.stored, n.encode(), nodeBytes); err != nil {
			return err
		}
	}
	t.memory -= memoryOf(n.items)
	parent.child = nil
	return nil
}

func (t *Table) spillValue(it *item) error {
	if len(it.value) <= inlineBytes {
		return nil
	}
	if err := t.files.write(&it.stored, it.value, 1); err != nil {
		return err
	}
	t.memory -= len(it.value)
	it.value = nil
	return nil
}
