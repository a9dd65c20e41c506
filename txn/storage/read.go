package storage

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

// GetOp returns the plain read of a stored key.
func GetOp(key []byte) kv.Op { return kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}} }

var tombstones = &kv.Condition{Tombstones: true, Since: 1}

// ReadOp returns a read that also finds the version of a missing key. For a key without any entry, that is the
// time below which its tombstones may have been purged.
func ReadOp(key []byte) kv.Op { return kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}, If: tombstones} }

// VersionOf returns the version by which conditions know the entry that a ReadOp has found.
func VersionOf(r *kv.Result) kv.Version {
	e := r.Entry
	claim.Unwrap(&e)
	return e.Version
}

// Kind says whether a stored key is that of a client's key or of a page.
type Kind uint8

// The zero Kind is neither.
const (
	Key Kind = iota + 1
	Page
)

// Misses is a set of keys and pages to read, in the order in which they were added. The zero value is empty.
type Misses struct {
	order []string
	kinds map[string]Kind
}

// Len returns the number of misses.
func (m *Misses) Len() int { return len(m.order) }

// All returns the stored keys in order. The caller must not modify them.
func (m *Misses) All() []string { return m.order }

// Kind returns the kind of a miss, or 0 if the set does not contain it.
func (m *Misses) Kind(key string) Kind { return m.kinds[key] }

// Has reports whether the set contains a stored key.
func (m *Misses) Has(key []byte) bool { return m.kinds[string(key)] != 0 }

// Add adds a miss, and reports whether it is new.
func (m *Misses) Add(key []byte, kind Kind) bool {
	if m.Has(key) {
		return false
	}
	if m.kinds == nil {
		m.kinds = map[string]Kind{}
	}
	name := string(key)
	m.kinds[name] = kind
	m.order = append(m.order, name)
	return true
}

// First returns the first miss of a kind.
func (m *Misses) First(kind Kind) (key string, ok bool) {
	at := slices.IndexFunc(m.order, func(key string) bool { return m.kinds[key] == kind })
	if at < 0 {
		return "", false
	}
	return m.order[at], true
}

// Truncate keeps the first n misses.
func (m *Misses) Truncate(n int) {
	n = min(n, m.Len())
	for _, key := range m.order[n:] {
		delete(m.kinds, key)
	}
	m.order = m.order[:n]
}

// Take removes and returns up to n misses: first, and the ones of its kind that were added after it.
func (m *Misses) Take(first string, n int) Misses {
	var taken Misses
	kind := m.kinds[first]
	from := slices.Index(m.order, first)
	kept := m.order[:from]
	for _, key := range m.order[from:] {
		if taken.Len() < n && m.kinds[key] == kind {
			taken.Add([]byte(key), kind)
			delete(m.kinds, key)
		} else {
			kept = append(kept, key)
		}
	}
	m.order = kept
	return taken
}

// shuffled returns all in random order, except that first comes first unless it is "".
func (m *Misses) shuffled(first string) []string {
	keys := slices.Clone(m.order)
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	if at := slices.Index(keys, first); at > 0 {
		keys[0], keys[at] = keys[at], keys[0]
	}
	return keys
}

// OneReplica returns a Store for reads that ask only one replica, which is the node's own if possible.
func (s *Store) OneReplica() *Store {
	one := *s
	one.Node = oneReplica{s.Node}
	return &one
}

type oneReplica struct{ Node }

func (n oneReplica) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	for i := range ops {
		ops[i].Need = 1
	}
	return n.Node.DoAll(ctx, ops)
}

// Window returns how many bytes one round trip may read.
func (s *Store) Window() int {
	const maxWindow = 128 << 20
	return min(s.Memory.Capacity()/4, maxWindow)
}

// ReadInSteps reads the misses, starting with first unless that is "", and leaving out those that have failed.
// It passes the results of each round trip to visit, until that returns false.
//
// The size of a value shows only once it is read. So the first step assumes the largest values, and the next
// ones grow while values prove small. That needs the keys in random order.
//
// If values may exceed usualValue, the steps would be small. So they assume that size, and the node leaves
// reads undone if it proves wrong.
func (s *Store) ReadInSteps(ctx context.Context, m *Misses, first string, failed map[string]error, visit func([]kv.Op, []kv.Result) bool) {
	const (
		growth     = 8
		usualValue = 1 << 20
	)
	window := s.Window()
	keys := slices.DeleteFunc(m.shuffled(first), func(key string) bool { return failed[key] != nil })
	GroupByPartition(s, keys, func(key string) []byte { return []byte(key) })
	optimistic := s.MaxValue > usualValue
	for allowed := window; len(keys) > 0; {
		largest := s.MaxValue
		stepCtx := ctx
		if optimistic {
			largest = usualValue
			stepCtx = work.WithHolder(ctx, &work.Holder{MaxRead: window / growth})
		}
		ops, worst := m.nextReads(keys, largest, allowed)
		keys = keys[len(ops):]
		results := s.DoAll(stepCtx, ops)

		size := 1
		done := 0
		var undone []string
		for i, r := range results {
			size += len(r.Entry.Value)
			if optimistic && errors.Is(r.Err, peer.ErrLater) {
				undone = append(undone, string(ops[i].Key))
				continue
			}
			ops[done] = ops[i]
			results[done] = r
			done++
		}
		if !visit(ops[:done], results[:done]) {
			return
		}
		if len(undone) > 0 {
			keys = append(undone, keys...)
			optimistic = false
			allowed = window
		} else {
			allowed = max(window, worst*min(growth, window/size))
		}
	}
}

// nextReads returns the reads of the first keys, and the most that they can return if no value exceeds largest.
// It stops once that reaches allowed.
func (m *Misses) nextReads(keys []string, largest, allowed int) (ops []kv.Op, worst int) {
	for _, key := range keys {
		if len(ops) == RoundTripOps || worst >= allowed {
			break
		}
		ops = append(ops, ReadOp([]byte(key)))
		if m.kinds[key] == Key {
			worst += largest
		} else {
			worst += format.MaxPageBytes
		}
	}
	return ops, worst
}
