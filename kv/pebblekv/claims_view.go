package pebblekv

import (
	"bytes"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// This file lets reads see the waiting claims. A claim leaves the table only after Pebble has it or its replacement. So a
// read that asks the table first, and Pebble afterward, misses neither.

// visible returns the entry that readers see, given a key's waiting claim and its entry in Pebble. Any of them may be nil.
func visible(waiting *waitingClaim, stored *head) *head {
	if waiting != nil {
		return &waiting.head
	}
	return stored
}

// entryFor returns the claim with the caller's key. Its value must not be modified.
func (c *waitingClaim) entryFor(key []byte) kv.Entry {
	entry := c.Entry
	entry.Key = key
	return entry
}

// inRange returns a partition's claims in [from, end) in key order. An empty end means the end of the partition.
func (t *claimTable) inRange(partition int, from, end []byte) (claims []*waitingClaim) {
	if t.memory.Load() == 0 {
		return nil
	}
	t.mu.RLock()
	for c := t.byPartition[partition]; c != nil; c = c.next {
		if bytes.Compare(c.Key, from) >= 0 && kv.Before(c.Key, end) {
			claims = append(claims, c)
		}
	}
	t.mu.RUnlock()
	slices.SortFunc(claims, func(a, b *waitingClaim) int { return bytes.Compare(a.Key, b.Key) })
	return claims
}

// mergeClaims runs a scan of Pebble's entries in key order, and adds sorted claims to what it visits. If both have a key, the
// newer entry is visited. The claims must be taken before the scan starts.
func mergeClaims(claims []*waitingClaim, visit func(*kv.Entry) bool, scan func(visit func(*kv.Entry) bool) error) error {
	if len(claims) == 0 {
		return scan(visit)
	}
	m := claimMerge{claims: claims, visit: visit}
	if err := scan(m.visitStored); err != nil {
		return err
	}
	for len(m.claims) > 0 && !m.stopped {
		m.visitClaim()
	}
	return nil
}

type claimMerge struct {
	claims  []*waitingClaim // those that are yet to be visited
	visit   func(*kv.Entry) bool
	stopped bool
	entry   kv.Entry // a copy for the visitor
}

func (m *claimMerge) visitClaim() {
	m.entry = m.claims[0].Entry
	m.claims = m.claims[1:]
	m.stopped = !m.visit(&m.entry)
}

func (m *claimMerge) visitStored(stored *kv.Entry) bool {
	for len(m.claims) > 0 && bytes.Compare(m.claims[0].Key, stored.Key) < 0 {
		m.visitClaim()
		if m.stopped {
			return false
		}
	}
	if len(m.claims) > 0 && bytes.Equal(m.claims[0].Key, stored.Key) {
		if m.claims[0].Supersedes(stored) {
			m.visitClaim()
			return !m.stopped
		}
		m.claims = m.claims[1:]
	}
	m.stopped = !m.visit(stored)
	return !m.stopped
}

// visibleCounts returns the ledger's counts with the claims.
func (e *engine) visibleCounts() counts {
	e.claims.mu.RLock()
	defer e.claims.mu.RUnlock()
	sum := e.ledger.load()
	sum.add(e.claims.delta)
	return sum
}

// visibleSummary returns a partition's summary with its claims. It also adds those claims to found, unless that is nil.
func (e *engine) visibleSummary(partition int, found map[string]*waitingClaim) (s derived.Summary, built bool) {
	e.claims.mu.RLock()
	defer e.claims.mu.RUnlock()
	s, built = e.sums.Summary(partition)
	for c := e.claims.byPartition[partition]; c != nil; c = c.next {
		if built {
			s.Apply(summaryChange(c.Key, c.hidden, &c.Entry))
		}
		if found != nil {
			found[string(c.Key)] = c
		}
	}
	return s, built
}
