package listing

import (
	"bytes"
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A scan reads each key at another moment, so it can see a part of a transaction. This file has the listing's part in
// preventing that. Package txn/rewind has the rest.

// Past is how some keys were before transactions changed them.
type Past struct {
	// Entries has one entry for each of those keys, under its stored name, in any order.
	Entries []peer.ScanEntry
	// End, unless it is empty, is the bound in a [Span]'s ranks after which further keys may have changed.
	End []byte
}

// activity finds out whether a page's keys may have changed since its listing began.
type activity struct {
	since   uint64 // No write that starts during the listing has a lower version.
	isFound bool
}

func newActivity(now int64) *activity {
	return &activity{since: kv.Reading(now - skew.WriteLag.Milliseconds())}
}

// examine looks at stored entries, including tombstones. A nil activity ignores them.
func (a *activity) examine(entries []peer.ScanEntry) {
	if a == nil || a.isFound {
		return
	}
	for i := range entries {
		if e := &entries[i].Entry; e.Version.Time >= a.since || claim.Is(e) {
			a.isFound = true
			return
		}
	}
}

// assume notes that entries were read in a way that hides their stored versions.
func (a *activity) assume() {
	if a != nil {
		a.isFound = true
	}
}

// rewind replaces a page's entries with those that req.Rewind returns. It reports whether the page has become shorter.
func (ls *Lister) rewind(ctx context.Context, req *ListRequest, page *Page) (hasGaps bool, err error) {
	span, err := ls.Span(req)
	if err != nil {
		return false, err
	}
	end, err := span.boundOf(page.Cursor)
	if err != nil {
		return false, err
	}
	span.EndAt(end)
	past := req.Rewind(ctx, span)
	listed := len(page.Entries)
	page.replace(&span, past.Entries, ls.Now())
	page.truncate(&span, past.End)
	page.trim(req)
	return len(page.Entries) < listed, nil
}

// replace gives keys of the page's span other entries, which adds or removes some.
func (p *Page) replace(span *Span, entries []peer.ScanEntry, now int64) {
	if len(entries) == 0 {
		return
	}
	replaced := make(map[string]bool, len(entries))
	for i := range entries {
		replaced[string(entries[i].Key)] = true
	}
	p.Entries = slices.DeleteFunc(p.Entries, func(e Listed) bool { return replaced[string(e.storedKey())] })
	l := listing{ListRequest: ListRequest{Order: span.Order}}
	for _, e := range entries {
		e.Partition = kv.Partition(e.Key, span.Partitions)
		if e.Live(now) {
			p.Entries = append(p.Entries, l.listed(&e))
		}
	}
	direction := span.Order.Direction()
	slices.SortFunc(p.Entries, func(a, b Listed) int {
		return direction.Compare(span.Rank(a.storedKey()), span.Rank(b.storedKey()))
	})
}

// truncate ends the page at a bound, if that comes before the end of the page's span. An empty bound does not.
func (p *Page) truncate(span *Span, bound []byte) {
	direction := span.Order.Direction()
	start, end := direction.Bounds(span.Ranks)
	if bytes.Equal(direction.Earlier(bound, end), end) {
		return
	}
	if len(start) > 0 && bytes.Equal(direction.Earlier(bound, start), bound) {
		bound = start // The next page must not repeat keys.
	}
	kept := slices.DeleteFunc(p.Entries, func(e Listed) bool { return !direction.IsBefore(span.Rank(e.storedKey()), bound) })
	*p = span.pageBefore(bound)
	p.Entries = kept
	p.Truncated = true
}

func (e *Listed) storedKey() []byte { return namespace.ID(e.DB).Key(e.Key) }
