package listing

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// scanAnswers holds the answers to one scan, indexed like the members of the ring that is read.
type scanAnswers struct {
	s        *topology.State
	plan     *scanPlan
	pages    []peer.ScanPage
	errs     []error
	hasEnded []bool // The member has answered, or has failed.
}

// errSilent is the error of a member that has not answered yet.
var errSilent = fmt.Errorf("no answer yet: %w", peer.ErrUnavailable)

func newScanAnswers(s *topology.State, plan *scanPlan) *scanAnswers {
	members := len(s.Read.Members())
	return &scanAnswers{
		s:        s,
		plan:     plan,
		pages:    make([]peer.ScanPage, members),
		errs:     slices.Repeat([]error{errSilent}, members),
		hasEnded: make([]bool, members),
	}
}

// take records an answer. It drops the entries beyond the covered range, which the next scan repeats.
func (h *scanAnswers) take(from int, page peer.ScanPage, err error) {
	h.pages[from] = page
	h.errs[from] = err
	h.hasEnded[from] = true
	covered := h.covered()
	for i := range h.pages {
		entries := h.pages[i].Entries
		kept := sort.Search(len(entries), func(at int) bool { return placeOf(&entries[at]).compare(covered) >= 0 })
		if kept == len(entries) {
			continue
		}
		if valueBytes(entries[kept:]) < valueBytes(entries[:kept]) { // A copy would take more memory than it frees.
			h.pages[i].Entries = entries[:kept]
			continue
		}
		h.pages[i].Entries = slices.Clone(entries[:kept])
		for at := range h.pages[i].Entries { // Clone the data, so that the rest of the response can be freed.
			e := &h.pages[i].Entries[at]
			e.Key = bytes.Clone(e.Key)
			e.Value = bytes.Clone(e.Value)
		}
	}
}

func valueBytes(entries []peer.ScanEntry) (total int) {
	for i := range entries {
		total += len(entries[i].Value)
	}
	return total
}

// covered returns the place up to which all answers are complete.
func (h *scanAnswers) covered() place {
	covered := place{partition: h.plan.request.Until}
	for i, page := range h.pages {
		if next := (place{page.NextPartition, page.NextFrom}); h.errs[i] == nil && next.compare(covered) < 0 {
			covered = next
		}
	}
	return covered
}

// coveredPartitions returns the partitions that the covered range includes in whole or in part, from first to before end.
func (h *scanAnswers) coveredPartitions() (first, end int) {
	return h.plan.request.Partition, min(h.covered().partition+1, h.plan.request.Until)
}

// enough returns an error unless a majority of every partition in the covered range has answered.
func (h *scanAnswers) enough() error {
	absent := make([]bool, len(h.errs))
	var errs []error
	for at, err := range h.errs {
		absent[at] = err != nil
		if h.plan.roles[at] != uninvolved {
			errs = append(errs, err)
		}
	}
	if first, end := h.coveredPartitions(); h.plan.quorums.Reached(first, end, absent) {
		return nil
	}
	return errors.Join(errs...)
}

// awaitsValues reports whether a member that has yet to answer sends values of the covered range.
func (h *scanAnswers) awaitsValues() bool {
	anyRunning := false
	for member, role := range h.plan.roles {
		if role == asked && !h.hasEnded[member] {
			anyRunning = true
		}
	}
	if !h.plan.valuesOnce || !anyRunning {
		return false
	}
	first, end := h.coveredPartitions()
	for partition := first; partition < end; partition++ {
		if !h.hasEnded[h.plan.senderOf(partition)] {
			return true
		}
	}
	return false
}

// merge combines the members' pages.
func (h *scanAnswers) merge(l *listing) (scanned, error) {
	out := scanned{next: h.covered()}
	direction := l.Order.Direction()
	var flushed replica.FlushTimes
	total := 0
	for _, page := range h.pages {
		total += len(page.Entries)
		flushed.Merge(page.Flushed)
		out.bound = direction.Earlier(out.bound, page.Bound)
	}
	out.entries = make([]peer.ScanEntry, 0, total)
	for i, page := range h.pages {
		for _, e := range page.Entries {
			key := l.Order.Key(e.Key)
			current := slices.Contains(h.s.Read.Replicas(e.Partition), i) // not left over from a rebalance
			isInPage := l.ranges.Contains(key) && direction.IsBefore(key, out.bound)
			isFlushed := l.agreement == nil && flushed.Covers(key, e.Version) // Only a minority may know of the flush.
			if current && isInPage && !isFlushed {
				out.entries = append(out.entries, e)
			}
		}
	}
	out.entries = newestOf(out.entries, out.next)
	if l.raw { // a flush covers namespaces
		return out, nil
	}
	return out, checkFlushes(&l.ListRequest, &flushed)
}

// newestOf sorts entries by place, and keeps the newest entry of each key before limit.
func newestOf(entries []peer.ScanEntry, limit place) []peer.ScanEntry {
	slices.SortFunc(entries, func(a, b peer.ScanEntry) int {
		return place{a.Partition, a.Key}.compare(place{b.Partition, b.Key})
	})
	kept := entries[:0]
	for _, e := range entries {
		if (place{e.Partition, e.Key}).compare(limit) >= 0 {
			break
		}
		if last := len(kept) - 1; last >= 0 && bytes.Equal(kept[last].Key, e.Key) {
			addsValue := lacksValue(&kept[last]) && !lacksValue(&e) && !kept[last].Supersedes(&e.Entry)
			if e.Supersedes(&kept[last].Entry) || addsValue {
				kept[last] = e
			}
			continue
		}
		kept = append(kept, e)
	}
	return kept
}
