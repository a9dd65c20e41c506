package storescan

import (
	"math"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// This file remembers, in bounded memory, when to look at the keys of a node's store.
//
// No key is missed: if a key's timer does not fit, its partition becomes due for a scan at that time, and the
// scan finds the key again. All times are in Unix milliseconds.

// TimerBytes is about the memory that a timer takes in addition to its key.
const TimerBytes = 100

const (
	// Timers that are more than soon milliseconds ahead may take only half of the memory.
	soon  = 60_000
	never = math.MaxInt64
)

// Timer says when to look at a key, and carries a value for the caller.
type Timer[T any] struct {
	At    int64
	Value T
}

// Due is a key whose timer has fired. The key belongs to the caller.
type Due[T any] struct {
	Key []byte
	Timer[T]
}

// Schedule holds at most one timer for each key. When it is full, it keeps the earliest timers.
// It is safe for concurrent use.
type Schedule[T any] struct {
	maxBytes int

	mu         sync.Mutex // guards what follows
	partitions []partition[T]
	bytes      int
}

type partition[T any] struct {
	timers map[string]Timer[T]
	next   int64 // No timer is due before next.
	scan   int64 // No key that lacks its timer is due before scan.
}

// NewSchedule returns a schedule whose timers take at most about maxBytes. It starts as after [Schedule.Reset].
func NewSchedule[T any](maxBytes, partitions int) *Schedule[T] {
	return &Schedule[T]{maxBytes: maxBytes, partitions: make([]partition[T], partitions)}
}

// Reset drops all timers, sets the number of the store's partitions, and makes them all due for a scan.
// A schedule with no partitions ignores new timers.
func (s *Schedule[T]) Reset(partitions int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.partitions = make([]partition[T], partitions)
	s.bytes = 0
}

// Add sets a key's timer, unless the key has one that is no later. It copies the key.
func (s *Schedule[T]) Add(key []byte, timer Timer[T], now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.partitions) == 0 {
		return
	}
	p := &s.partitions[kv.Partition(key, len(s.partitions))]
	switch old, known := p.timers[string(key)]; {
	case known && old.At <= timer.At:
		return
	case known:
	case s.bytes > s.maxBytes/2 && timer.At > now+soon:
		p.scan = min(p.scan, timer.At)
		return
	default:
		s.bytes += len(key) + TimerBytes
	}
	if p.timers == nil {
		p.timers = map[string]Timer[T]{}
	}
	p.timers[string(key)] = timer
	p.next = min(p.next, timer.At)
	for s.bytes > s.maxBytes {
		s.halve()
	}
}

// halve leaves the later half of the timers to scans.
func (s *Schedule[T]) halve() {
	var times []int64
	for i := range s.partitions {
		for _, timer := range s.partitions[i].timers {
			times = append(times, timer.At)
		}
	}
	slices.Sort(times)
	keep := len(times) / 2
	middle := times[keep]
	tiesToKeep := keep - slices.Index(times, middle)
	for i := range s.partitions {
		p := &s.partitions[i]
		for key, timer := range p.timers {
			if timer.At == middle && tiesToKeep > 0 {
				tiesToKeep--
			} else if timer.At >= middle {
				s.remove(p, key)
				p.scan = min(p.scan, timer.At)
			}
		}
	}
}

func (s *Schedule[T]) remove(p *partition[T], key string) {
	delete(p.timers, key)
	s.bytes -= len(key) + TimerBytes
	if len(p.timers) == 0 {
		p.timers = nil // An empty map would keep its memory.
	}
}

// TakeKeys removes and returns the timers that are due, in no particular order.
func (s *Schedule[T]) TakeKeys(now int64) (due []Due[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.partitions {
		p := &s.partitions[i]
		if p.next > now {
			continue
		}
		p.next = never
		for key, timer := range p.timers {
			if timer.At > now {
				p.next = min(p.next, timer.At)
				continue
			}
			due = append(due, Due[T]{[]byte(key), timer})
			s.remove(p, key)
		}
	}
	return due
}

// TakeScans returns the partitions that are due for a scan, in cyclic order from first. For each of them, the
// caller must either add the timers of its keys again or call [Schedule.Rescan].
func (s *Schedule[T]) TakeScans(first int, now int64) (due []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.partitions {
		if p := &s.partitions[i]; p.scan <= now {
			p.scan = never
			due = append(due, i)
		}
	}
	start, _ := slices.BinarySearch(due, first)
	return slices.Concat(due[start:], due[:start])
}

// TakeScanTimes is like TakeScans, and also returns when each scan is due. That time is 0 for a partition's first scan.
func (s *Schedule[T]) TakeScanTimes(until int64) map[int]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := map[int]int64{}
	for i := range s.partitions {
		if p := &s.partitions[i]; p.scan <= until {
			due[i] = p.scan
			p.scan = never
		}
	}
	return due
}

// Rescan makes partitions due for a scan no later than at.
func (s *Schedule[T]) Rescan(at int64, partitions ...int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.partitions) == 0 {
		return
	}
	for _, i := range partitions {
		s.partitions[i].scan = min(s.partitions[i].scan, at)
	}
}
