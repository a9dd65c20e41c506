// Package copying measures how much of the partitions that a node is receiving has arrived. The sources state the size
// of each partition, and the receiver counts what it stores in the same unit.
package copying

import (
	"bytes"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/kv"
)

// Report is the state of a node's latest copies.
type Report struct {
	Rebalance Status `json:"rebalance,omitzero"`
	Refill    Status `json:"refill,omitzero"`
}

// Status is the state of one copy.
type Status struct {
	// Done and Total are in the unit of [Size]. They are 0 until a source has stated its sizes.
	Done  int64 `json:"done,omitempty"`
	Total int64 `json:"total,omitempty"`
	// Left is 0 if it is unknown.
	Left time.Duration `json:"left,omitempty"`
	// Pages counts the pages of keys that were compared for the first time. It shows progress while nothing is stored.
	Pages int64 `json:"-"`
}

// Estimate describes a copy that is not finished. It stops at 99 %, because further sources must still be compared.
func (s Status) Estimate() progress.Estimate {
	return progress.Estimate{Share: min(0.99, float64(s.Done)/float64(max(1, s.Total))), Left: s.Left}
}

// Meter follows one copy through all its attempts. The zero value expects no partition. It is safe for concurrent use.
type Meter struct {
	mu        sync.Mutex // guards what follows
	expected  map[int]*arrival
	furthest  map[comparison][]byte // It has the start of the furthest page.
	pages     int64
	estimator progress.Estimator
}

// arrival is the state of one partition.
type arrival struct {
	size, stored int64
	sized        bool // A source has stated size.
	complete     bool // All entries of one source are here.
}

type comparison struct {
	source    uint64
	partition int
}

// Start begins a new copy of partitions. present is how much of them is already here, as after a restart.
func (m *Meter) Start(partitions []int, present Sizes) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expected = make(map[int]*arrival, len(partitions))
	for _, p := range partitions {
		m.expected[p] = &arrival{stored: present[p]}
	}
	m.furthest = nil
	m.estimator = progress.Estimator{}
}

// LacksSize reports whether any of the partitions is expected, and has no size yet.
func (m *Meter) LacksSize(partitions []int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range partitions {
		if a := m.expected[p]; a != nil && !a.sized {
			return true
		}
	}
	return false
}

// Learn records the sizes that a source has stated. The largest one counts.
func (m *Meter) Learn(now time.Time, sizes Sizes) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p, size := range sizes {
		if a := m.expected[p]; a != nil {
			a.size = max(a.size, size)
			a.sized = true
		}
	}
	m.observe(now) // This sets the baseline of the rate.
}

// Stored counts an entry that has arrived.
func (m *Meter) Stored(partition int, e *kv.Entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.expected[partition]; a != nil {
		a.stored += sizeOf(e)
	}
}

// Complete records that partitions have all entries of one source.
func (m *Meter) Complete(partitions []int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range partitions {
		if a := m.expected[p]; a != nil {
			a.complete = true
		}
	}
}

// Compared records that the comparison of a partition with a source has reached a key. It reports whether no earlier
// attempt has come as far, so that attempts which keep failing do not count as progress.
func (m *Meter) Compared(source uint64, partition int, key []byte) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := comparison{source: source, partition: partition}
	if bytes.Compare(key, m.furthest[c]) <= 0 {
		return false
	}
	if m.furthest == nil {
		m.furthest = map[comparison][]byte{}
	}
	m.furthest[c] = bytes.Clone(key)
	m.pages++
	return true
}

// Status returns the state of the copy. The time left follows the rate between earlier calls.
func (m *Meter) Status(now time.Time) Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.observe(now)
}

// observe implements Status. mu is held.
func (m *Meter) observe(now time.Time) Status {
	out := Status{Pages: m.pages}
	var stated, sized int64
	for _, a := range m.expected {
		if a.sized {
			stated += a.size
			sized++
		}
	}
	if stated == 0 {
		return out
	}
	for _, a := range m.expected {
		size := a.size
		if !a.sized {
			size = stated / sized
		}
		size = max(size, a.stored) // Clients may have added to it.
		out.Total += size
		if a.complete {
			out.Done += size
		} else {
			out.Done += a.stored
		}
	}
	out.Left = m.estimator.Observe(now, float64(out.Done), float64(out.Total)).Left
	return out
}
