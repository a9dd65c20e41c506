package keyscan

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node"
)

// readByKey returns a page in key order. ok is false if it cannot tell where the page starts, or cannot name its end.
func (p Pager) readByKey(ctx context.Context, req *Request) (page Page, ok bool, err error) {
	page.First, ok, err = p.locate(ctx, req)
	if !ok {
		return Page{}, false, err
	}
	list := req.listing(page.First.Partition, req.Count+1) // The extra key starts the next page.
	if page.First.Fingerprint != 0 {
		list.Cursor = namespace.FormatCursor(page.First.Partition, []byte(page.First.key))
	}
	listed, err := p.List(list)
	if err != nil {
		return Page{}, false, err
	}
	page.Entries = listed.Entries
	if listed.Complete {
		return page, true, nil
	}
	page, ok = p.chooseEnd(req, page, &listed)
	return page, ok, nil
}

// chooseEnd ends a page after its start, at the place that is the least likely to be lost.
func (p Pager) chooseEnd(req *Request, page Page, listed *node.Page) (Page, bool) {
	// The start of a partition needs no bookmark, which is worth a slightly shorter page.
	if listed.Next > page.First.Partition {
		short := p.endBefore(req, page, listed.Next)
		if len(page.Entries)-len(short.Entries) <= req.Count/4 {
			return short, true
		}
	}
	// A live key can be found again. The client has not seen it, so it does not delete it with this page.
	for i := len(page.Entries) - 1; i >= 0; i-- {
		e := &page.Entries[i]
		page.Next = req.Format.placeOf(p.partitionOf(req, e), req.DB.Key(e.Key))
		if page.Next != page.First && p.Bookmarks.table.add(page.Next) {
			page.Entries = page.Entries[:i]
			return page, true
		}
	}
	// The listing has stopped among tombstones.
	partition, stored, ok := namespace.ParseCursor(listed.Cursor, p.Ring().Partitions())
	page.Next = req.Format.placeOf(partition, stored)
	return page, ok && p.Bookmarks.table.add(page.Next)
}

// locate returns the place of the request's cursor. ok is false unless exactly one key fits its fingerprint.
func (p Pager) locate(ctx context.Context, req *Request) (place Place, ok bool, err error) {
	switch {
	case req.Cursor.Fingerprint == 0:
		return startOf(req.Cursor.Partition), true, nil
	case req.Cursor == req.Previous.Cursor:
		return req.Previous, true, nil
	}
	keys := p.Bookmarks.find(ctx, req.Cursor)
	if len(keys) == 0 {
		keys, err = p.search(req)
	}
	if len(keys) != 1 {
		return Place{}, false, err
	}
	place = Place{req.Cursor, keys[0]}
	return place, p.Bookmarks.table.add(place), nil // A client that retries does not search again.
}

// search lists the partition of the request's cursor, and returns the stored keys that have its fingerprint.
func (p Pager) search(req *Request) (keys []string, err error) {
	list := req.listing(req.Cursor.Partition, req.Count)
	for {
		listed, err := p.List(list)
		if err != nil {
			return nil, err
		}
		for i := range listed.Entries {
			e := &listed.Entries[i]
			if place := req.Format.placeOf(p.partitionOf(req, e), req.DB.Key(e.Key)); place.Cursor == req.Cursor {
				keys = append(keys, place.key)
			}
		}
		if listed.Complete || listed.Next > req.Cursor.Partition {
			return keys, nil
		}
		list.Cursor = listed.Cursor
		list.Limit = min(4*list.Limit, MaxCount)
	}
}
