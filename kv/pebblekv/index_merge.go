package pebblekv

import (
	"bytes"
	"container/heap"
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// mergeBytes is about how much memory the buffered keys of one merge take.
	mergeBytes = 256 << 10
	// runBytes limits the memory for the buffered keys of one keyRun.
	runBytes = 4 << 10
	// keyOverhead is the memory that a buffered key takes in addition to its bytes.
	keyOverhead = 24
)

// keyRun is a range of index records that consist of a common prefix and an entry's key.
type keyRun struct {
	prefix []byte
	upper  []byte // the exclusive upper bound of the records
	least  uint64 // Records whose value, a time offset in the period, is lower are skipped.

	keys    [][]byte // the keys that have been read ahead
	drained bool     // All of the run's records have been read.
}

// keyMerge merges many sorted runs, and yields each key once, in order. The runs share one iterator, because
// separate iterators would each pin a block in every level.
type keyMerge struct {
	it      *pebble.Iterator
	waiting []*keyRun // the runs whose buffers must be refilled
	ready   runHeap
	lower   []byte // a reused buffer for the iterator's lower bound
}

// seek returns the smallest key that is at least from, which must not decrease between calls.
func (m *keyMerge) seek(from []byte) (key []byte, found bool, err error) {
	for len(m.ready) > 0 && bytes.Compare(m.ready[0].keys[0], from) < 0 {
		run := m.ready[0]
		if len(run.keys) > 1 {
			run.keys = run.keys[1:]
			heap.Fix(&m.ready, 0)
			continue
		}
		heap.Pop(&m.ready)
		if !run.drained {
			m.waiting = append(m.waiting, run)
		}
	}
	runs := len(m.waiting) + len(m.ready)
	for _, run := range m.waiting {
		if err := m.fill(run, from, min(runBytes, mergeBytes/runs)); err != nil {
			return nil, false, err
		}
		if len(run.keys) > 0 {
			heap.Push(&m.ready, run)
		}
	}
	m.waiting = m.waiting[:0]
	if len(m.ready) == 0 {
		return nil, false, nil
	}
	return m.ready[0].keys[0], true, nil
}

// fill buffers about budget bytes of a run's keys, and at least one if there is any.
func (m *keyMerge) fill(run *keyRun, from []byte, budget int) error {
	run.keys = nil
	m.lower = append(m.lower[:0], run.prefix...)
	m.lower = append(m.lower, from...)
	m.it.SetBounds(m.lower, run.upper)
	for ok := m.it.First(); ok; ok = m.it.Next() {
		value, err := m.it.ValueAndErr()
		if err != nil {
			return err
		}
		if offset, _ := binary.Uvarint(value); offset < run.least {
			continue
		}
		key := m.it.Key()[len(run.prefix):]
		run.keys = append(run.keys, bytes.Clone(key))
		budget -= keyOverhead + len(key)
		if budget <= 0 {
			return nil
		}
	}
	run.drained = true
	return m.it.Error()
}

// runHeap implements [heap.Interface]. It orders runs by their first buffered key.
type runHeap []*keyRun

func (h *runHeap) Len() int           { return len(*h) }
func (h *runHeap) Less(i, j int) bool { return bytes.Compare((*h)[i].keys[0], (*h)[j].keys[0]) < 0 }
func (h *runHeap) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *runHeap) Push(run any)       { *h = append(*h, run.(*keyRun)) }

func (h *runHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
