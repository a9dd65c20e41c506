package pebblekv

import (
	"bytes"
	"sync"
)

const (
	// absentSlots is how many missing keys are remembered. That need only cover the writes in progress.
	absentSlots = 4096
	// maxAbsentKey is the length of the longest such key, in bytes.
	maxAbsentKey = 256
)

// absentKeys remembers keys that reads have just failed to find in Pebble. A write usually follows such a read, and would
// otherwise search every level again. It is part of the [entryCache], whose rules apply.
//
// Each key has one slot, from which it displaces any other. It is safe for concurrent use.
type absentKeys struct {
	hash  func(key []byte) uint64
	slots [absentSlots]absentSlot
}

type absentSlot struct {
	mu     sync.Mutex // guards what follows
	isUsed bool
	key    []byte
}

func (s *absentSlot) holds(key []byte) bool { return s.isUsed && bytes.Equal(s.key, key) }

func (a *absentKeys) lock(key []byte) *absentSlot {
	s := &a.slots[a.hash(key)%absentSlots]
	s.mu.Lock()
	return s
}

func (a *absentKeys) add(key []byte) {
	if len(key) > maxAbsentKey {
		return
	}
	s := a.lock(key)
	defer s.mu.Unlock()
	s.key = append(s.key[:0], key...)
	s.isUsed = true
}

func (a *absentKeys) has(key []byte) bool {
	s := a.lock(key)
	defer s.mu.Unlock()
	return s.holds(key)
}

func (a *absentKeys) remove(key []byte) {
	s := a.lock(key)
	defer s.mu.Unlock()
	if s.holds(key) {
		s.isUsed = false
	}
}

func (a *absentKeys) clear() {
	for i := range a.slots {
		s := &a.slots[i]
		s.mu.Lock()
		s.isUsed = false
		s.mu.Unlock()
	}
}
