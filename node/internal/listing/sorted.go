package listing

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Keys are sorted only within a partition. For a sorted page, each member returns its first keys of all partitions, in
// the listing's direction, and a bound before which it has left none out. The page ends at the earliest bound.

func (ls *Lister) sortedPage(ctx context.Context, s *topology.State, l listing) (Page, error) {
	direction := l.Order.Direction()
	from, err := parseSortedCursor(direction, l.Cursor)
	if err != nil {
		return Page{}, err
	}
	var page Page
	began := time.Now()
	now := ls.Now()
	size := 0
	full := func() bool { return len(page.Entries) >= l.Limit || size >= l.Bytes }
	isLate := false
	for want := l.Limit + 1; ; {
		l.ranges = l.ranges.Intersect(direction.From(from))
		if len(l.ranges) == 0 {
			page.Complete = true
			return page, nil
		}
		if full() || isLate {
			next, _ := direction.Bounds(kv.Range{Start: l.ranges[0].Start, End: l.ranges[len(l.ranges)-1].End})
			page.Cursor = sortedCursor(direction, next)
			return page, nil
		}
		var found []peer.ScanEntry
		found, from, err = ls.firstEntries(ctx, s, l, want)
		if err != nil {
			return Page{}, err
		}
		before := len(page.Entries)
		for _, e := range found {
			if !l.shows(&e, now) {
				continue
			}
			if full() {
				from = direction.BoundBefore(e.Key)
				break
			}
			page.Entries = append(page.Entries, l.listed(&e))
			size += len(e.Key) + len(e.Value) + replica.EntryOverhead
		}
		if shown := len(page.Entries) - before; shown == len(found) && shown > want/2 {
			want = 2 * (l.Limit + 1 - len(page.Entries)) // One member had more than its share of the keys.
		} else {
			want = min(8*want, replica.ScanMax) // The next round must get past tombstones.
		}
		isLate = time.Since(began) > 2*listPatience || timelimit.SoftLimitPassed(ctx)
		if len(from) == 0 {
			l.ranges = nil
		}
	}
}

// firstEntries returns the newest entries of about want keys, in the listing's order, or fewer if they fill a page. They
// are all the keys before bound, which is empty if there are no more.
func (ls *Lister) firstEntries(ctx context.Context, s *topology.State, l listing, want int) (all []peer.ScanEntry, bound []byte, err error) {
	direction := l.Order.Direction()
	for at := (place{}); at.partition < s.Ring.Partitions() && len(l.ranges) > 0; {
		got, err := ls.scanMembers(ctx, s, &l, ls.newScanRequest(s, at, &l, want, l.Bytes))
		if err != nil {
			return nil, nil, err
		}
		at = got.next
		bound = direction.Earlier(bound, got.bound)
		all = append(all, got.entries...)
		all = slices.DeleteFunc(all, func(e peer.ScanEntry) bool { return !direction.IsBefore(e.Key, bound) })
		slices.SortFunc(all, func(a, b peer.ScanEntry) int { return direction.Compare(a.Key, b.Key) })
		fitting := countFitting(all, l.Bytes, func(e *peer.ScanEntry) *kv.Entry { return &e.Entry })
		if keep := min(fitting, max(want, scanMin)); len(all) > keep {
			bound = direction.BoundBefore(all[keep].Key)
			all = slices.Delete(all, keep, len(all))
		}
		l.ranges = l.ranges.Intersect(direction.Until(bound))
		got.release()
	}
	return all, bound, nil
}
