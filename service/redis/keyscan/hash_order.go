package keyscan

import (
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/node"
)

// readByHash returns all keys of one or more positions. For a node without positions, each partition is one.
// A cursor with a fingerprint restarts its partition.
func (p Pager) readByHash(req *Request) (Page, error) {
	var page Page
	page.First.Cursor = Cursor{Partition: req.Cursor.Partition, Hash: req.Cursor.Hash}
	list := req.listing(page.First.Partition, req.Count)
	list.Order = node.ByPosition
	list.Position = page.First.position()
	for {
		listed, err := p.List(list)
		if err != nil {
			return Page{}, err
		}
		page.Entries = append(page.Entries, listed.Entries...)
		if listed.Complete {
			return page, nil
		}
		next := cmp.Or(listed.Position, uint64(listed.Next))
		if listed.Next > list.From || next > list.Position {
			page.Next.Cursor = cursorAt(next)
			page.Entries = slices.DeleteFunc(page.Entries, func(e node.Listed) bool {
				return cmp.Or(e.Position, uint64(p.partitionOf(req, &e))) == next
			})
			return page, nil
		}
		list.Cursor = listed.Cursor
		list.Limit = min(2*list.Limit, MaxCount)
	}
}
