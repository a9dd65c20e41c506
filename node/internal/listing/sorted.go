package listing

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Keys are sorted only within a partition. For a sorted page, each member returns its smallest keys
// of all partitions, and a bound below which it has left none out. The page ends at the lowest bound.

const sortedCursor = namespace.SortedCursor

func (ls *Lister) sortedPage(ctx context.Context, s *topology.State, l listing) (Page, error) {
	text, ok := strings.CutPrefix(cmp.Or(l.Cursor, sortedCursor), sortedCursor)
	from, err := base64.RawURLEncoding.DecodeString(text)
	if !ok || err != nil {
		return Page{}, fmt.Errorf("%q is not from a sorted listing: %w", l.Cursor, ErrBadCursor)
	}
	var page Page
	began, now, size := time.Now(), ls.Now(), 0
	full := func() bool { return len(page.Entries) >= l.Limit || size >= l.Bytes }
	isLate := false
	for want := l.Limit + 1; ; {
		if l.ranges = l.ranges.Intersect(kv.Range{Start: from}); len(l.ranges) == 0 {
			page.Complete = true
			return page, nil
		}
		if full() || isLate {
			page.Cursor = sortedCursor + base64.RawURLEncoding.EncodeToString(l.ranges[0].Start)
			return page, nil
		}
		var found []peer.ScanEntry
		if found, from, err = ls.smallest(ctx, s, l, want); err != nil {
			return Page{}, err
		}
		before := len(page.Entries)
		for _, e := range found {
			if !l.shows(&e, now) {
				continue
			}
			if full() {
				from = e.Key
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

// smallest returns the newest entries of about want keys, sorted, or fewer if they fill a page. They are all the keys
// below bound, which is empty if there are no more.
func (ls *Lister) smallest(ctx context.Context, s *topology.State, l listing, want int) (all []peer.ScanEntry, bound []byte, err error) {
	for at := (place{}); at.partition < s.Ring.Partitions() && len(l.ranges) > 0; {
		got, err := ls.scanMembers(ctx, s, &l, ls.newScanRequest(s, at, &l, want, l.Bytes))
		if err != nil {
			return nil, nil, err
		}
		at = got.next
		if len(got.bound) > 0 {
			bound = got.bound
		}
		all = slices.DeleteFunc(append(all, got.entries...), func(e peer.ScanEntry) bool { return !kv.Before(e.Key, bound) })
		slices.SortFunc(all, func(a, b peer.ScanEntry) int { return bytes.Compare(a.Key, b.Key) })
		fitting := countFitting(all, l.Bytes, func(e *peer.ScanEntry) *kv.Entry { return &e.Entry })
		if keep := min(fitting, max(want, scanMin)); len(all) > keep {
			bound = all[keep].Key
			all = slices.Delete(all, keep, len(all))
		}
		l.ranges = l.ranges.Intersect(kv.Range{End: bound})
		got.release()
	}
	return all, bound, nil
}
