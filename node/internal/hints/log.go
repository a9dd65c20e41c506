// Package hints records which writes a replica has missed, for hinted handoff. Start with [Log].
//
// A hint names a key but holds no value. The node later sends the current entry from its own store, which is at
// least as new as the missed one. So one hint per target and key is enough, however often the key is written.
//
// Hints are kept only in memory, with limits on their size and age, so a hint never counts toward a quorum. If
// hints are lost, anti-entropy eventually repairs the missed writes; see [Log.Lost].
package hints

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	// maxBytes limits the memory of all hints together. Each counts as its key's length plus overhead.
	maxBytes = 64 << 20
	overhead = 176
	// maxAge is how long a hint is kept.
	maxAge = 3 * time.Hour
	// batchSize is how many hints Oldest returns at most.
	batchSize = 500
)

// Hint records that a target replica has missed a write.
type Hint struct {
	Partition int // the key's partition
	Key       string
	Version   kv.Version // the version that the target missed
}

// Log is a set of hints. Its methods are safe for concurrent use.
type Log struct {
	mu     sync.Mutex        // guards what follows
	queues map[uint64]*queue // by the target's storage ID
	count  int64
	bytes  int64 // memory counted against maxBytes
	lost   time.Time
}

// queue holds the hints for one target.
type queue struct {
	byKey map[string]*list.Element
	order *list.List // *hint values, oldest first
}

// hint is an element of a queue.
type hint struct {
	Hint
	at time.Time // when it was added
}

// New returns an empty Log. lost is the initial result of [Log.Lost]: the time at which earlier hints were
// lost, or zero if none were.
func New(lost time.Time) *Log { return &Log{queues: map[uint64]*queue{}, lost: lost} }

// Add records that target, a storage ID, has missed version v of key. It does nothing if there is already a
// hint for that version or a newer one. At the memory limit, older hints have priority, and the new one is
// lost.
func (l *Log) Add(target uint64, partition int, key []byte, v kv.Version) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[target]
	if q == nil {
		q = &queue{byKey: map[string]*list.Element{}, order: list.New()}
		l.queues[target] = q
	}
	if e := q.byKey[string(key)]; e != nil {
		if h := e.Value.(*hint); v.Compare(h.Version) > 0 {
			h.Version = v
			h.at = time.Now()
			q.order.MoveToBack(e)
		}
		return
	}
	if l.bytes+int64(len(key))+overhead > maxBytes {
		l.lost = time.Now()
		return
	}
	h := &hint{Hint{partition, string(key), v}, time.Now()}
	q.byKey[h.Key] = q.order.PushBack(h)
	l.count++
	l.bytes += int64(len(key)) + overhead
}

// remove deletes a hint from q, and updates the totals. The caller holds mu.
func (l *Log) remove(q *queue, e *list.Element) {
	h := q.order.Remove(e).(*hint)
	delete(q.byKey, h.Key)
	l.count--
	l.bytes -= int64(len(h.Key)) + overhead
}

// Oldest returns up to 500 hints for target that were added before the given time, oldest first.
func (l *Log) Oldest(target uint64, before time.Time) []Hint {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[target]
	if q == nil {
		return nil
	}
	var out []Hint
	for e := q.order.Front(); e != nil && len(out) < batchSize; e = e.Next() {
		h := e.Value.(*hint)
		if !h.at.Before(before) {
			break
		}
		out = append(out, h.Hint)
	}
	return out
}

// Done removes a hint that was delivered or is no longer needed. If the hint has since been updated to a newer
// version, it is kept.
func (l *Log) Done(target uint64, done Hint) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q := l.queues[target]; q != nil {
		if e := q.byKey[done.Key]; e != nil && e.Value.(*hint).Version == done.Version {
			l.remove(q, e)
		}
	}
}

// Drop removes all hints for target, for example after it has left the ring. They do not count as lost.
func (l *Log) Drop(target uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q := l.queues[target]; q != nil {
		for q.order.Len() > 0 {
			l.remove(q, q.order.Front())
		}
		delete(l.queues, target)
	}
}

// Targets returns the storage IDs that have hints, in ascending order. It first discards hints that are over
// three hours old, which count as lost.
func (l *Log) Targets() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []uint64
	for target, q := range l.queues {
		for e := q.order.Front(); e != nil && time.Since(e.Value.(*hint).at) > maxAge; e = q.order.Front() {
			l.remove(q, e)
			l.lost = time.Now()
		}
		if q.order.Len() == 0 {
			delete(l.queues, target)
			continue
		}
		out = append(out, target)
	}
	slices.Sort(out)
	return out
}

// Count returns how many hints are held, for all targets.
func (l *Log) Count() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

// Lost returns when a hint was last lost, or the zero time if none was. Until anti-entropy has run after that
// time, replicas may be missing writes for which there is no hint.
func (l *Log) Lost() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lost
}
