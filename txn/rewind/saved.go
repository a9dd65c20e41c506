package rewind

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	// A snapshot whose keys exceed twice keptBytes keeps only the first of them in the listing's order, which fill a page.
	keptBytes = peer.MaxPage
	// savedKeyBytes is about the memory of a saved key, without its name and value.
	savedKeyBytes = 200
)

// savedKeys is an executor's side of one snapshot.
type savedKeys struct {
	// span has the keys that are saved before they change.
	span                  node.Span
	withValues, onlyNames bool
	expires               time.Time

	// keys has the states of each key in the order of their commits. Once the cut is known, it has only the first after that.
	keys  []savedKey
	bytes int
	cut   uint64
	// isSaved is nil until the cut is known.
	isSaved map[string]bool
}

// needs reports whether a write must be undone for the listing. Its entry before may have expired by now.
func (s *savedKeys) needs(before, after *kv.Entry, now int64) bool {
	keepsKey := before.Live(now) && !after.Deleted
	if s.onlyNames && keepsKey {
		return false
	}
	return s.span.Contains(before.Key)
}

// add saves a key of the span before the transaction with a stamp changes it.
func (s *savedKeys) add(before *kv.Entry, stamp uint64) {
	k := savedKey{ScanEntry: peer.ScanEntry{Entry: *before, Size: len(before.Value)}, stamp: stamp}
	if !s.withValues {
		k.Value = nil
	}
	s.keep(k)
	if s.bytes > 2*keptBytes && len(s.keys) > 1 {
		s.shorten()
	}
}

// keep appends a state unless the listing has no use for it.
func (s *savedKeys) keep(k savedKey) {
	if s.isSaved != nil {
		if k.stamp <= s.cut || s.isSaved[string(k.Key)] {
			return
		}
		s.isSaved[string(k.Key)] = true
	}
	s.keys = append(s.keys, k)
	s.bytes += k.memory()
}

func (k *savedKey) memory() int { return savedKeyBytes + len(k.Key) + len(k.Value) }

// cutAt sets the cut.
func (s *savedKeys) cutAt(stamp uint64) {
	s.cut = stamp
	s.isSaved = map[string]bool{}
	s.refill(s.keys)
}

// refill replaces the saved states with those of some that are still needed.
func (s *savedKeys) refill(keys []savedKey) {
	s.keys = nil
	s.bytes = 0
	clear(s.isSaved)
	for _, k := range keys {
		if s.span.Contains(k.Key) {
			s.keep(k)
		}
	}
}

// shorten ends the span before the first key that does not fit into keptBytes. Once the cut is known, at least one key stays.
func (s *savedKeys) shorten() {
	direction := s.span.Order.Direction()
	slices.SortStableFunc(s.keys, func(a, b savedKey) int { return direction.Compare(s.span.Rank(a.Key), s.span.Rank(b.Key)) })
	fitting := 1
	for size := s.keys[0].memory(); size+s.keys[fitting].memory() <= keptBytes; fitting++ {
		size += s.keys[fitting].memory()
	}
	s.span.EndAt(direction.BoundBefore(s.span.Rank(s.keys[fitting].Key)))
	s.refill(s.keys[:fitting])
}

// within returns the keys of a span that transactions up to a stamp have changed.
func (s *savedKeys) within(span *node.Span, stamp uint64) (found []savedKey) {
	for _, k := range s.keys {
		if k.stamp <= stamp && span.Contains(k.Key) {
			found = append(found, k)
		}
	}
	return found
}
