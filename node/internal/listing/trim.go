package listing

import (
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// countFitting returns how many of the first entries belong in a page of limit bytes, or of maxBytes if there is
// no limit. The last of them may cross it.
func countFitting[E any](entries []E, limit int, entryOf func(*E) *kv.Entry) int {
	if limit <= 0 {
		limit = maxBytes
	}
	count := 0
	for size := 0; count < len(entries) && size < limit; count++ {
		e := entryOf(&entries[count])
		size += len(e.Key) + len(e.Value) + replica.EntryOverhead
	}
	return count
}

// trim leaves the entries beyond req.Bytes and req.Limit to the next page. The order must not be ByHash.
func (p *Page) trim(req *ListRequest) {
	keep := countFitting(p.Entries, req.Bytes, func(e *Listed) *kv.Entry { return &e.Entry })
	if req.Limit > 0 {
		keep = min(keep, req.Limit)
	}
	if keep == len(p.Entries) {
		return
	}
	next := p.Entries[keep]
	key := next.storedKey()
	*p = Page{Entries: slices.Delete(p.Entries, keep, len(p.Entries))}
	if req.Order.Sorted() {
		direction := req.Order.Direction()
		p.Cursor = sortedCursor(direction, direction.BoundBefore(key))
		return
	}
	p.Position = next.Position
	p.Next = int(next.Position) // In this order, a position is a partition.
	p.Cursor = place{p.Next, key}.cursor()
}

// hasRoom reports whether more entries follow, and the page is below the limits of its request.
func (p *Page) hasRoom(req *ListRequest) bool {
	size := 0
	for i := range p.Entries {
		size += len(p.Entries[i].Key) + len(p.Entries[i].Value) + replica.EntryOverhead
	}
	hasEnded := p.Complete || p.Truncated
	return !hasEnded && len(p.Entries) < req.Limit && size < cmp.Or(req.Bytes, maxBytes)
}
