package keyscan

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// MaxCount is the largest Request.Count.
const MaxCount = 1000

// Request asks for a page.
type Request struct {
	DB     namespace.ID
	Prefix []byte
	Cursor Cursor
	Format Format
	// Count is about the number of keys in the page.
	Count int
	// Previous is the end of the client's previous page, if the caller has kept it. It saves asking other nodes.
	Previous Place
}

// listing returns the request for a listing from the start of a partition.
func (r *Request) listing(partition, limit int) node.ListRequest {
	return node.ListRequest{DB: int(r.DB), Prefix: r.Prefix, From: partition, Limit: limit}
}

// Span is the part of a database from First up to, but not including, Next. Next is zero at the end of the database,
// so the zero value is all of it.
type Span struct{ First, Next Place }

// Contains reports whether a stored key of a partition is in the span.
func (s Span) Contains(partition int, stored []byte) bool {
	return !s.First.isAfter(partition, stored) && (s.Next.IsZero() || s.Next.isAfter(partition, stored))
}

// Page has all live keys of a span. An empty page need not be the last.
type Page struct {
	Span
	Entries []node.Listed
}

// Pager reads pages.
type Pager struct {
	List func(node.ListRequest) (node.Page, error)
	// Ring returns nil only until List has succeeded.
	Ring func() *ring.Ring
	// Bookmarks belongs to the node behind List. If it is nil, all pages are in hash order.
	Bookmarks *Bookmarks
}

// Read returns the page at a cursor. Its errors are those of List.
func (p Pager) Read(ctx context.Context, req Request) (Page, error) {
	if p.Bookmarks == nil {
		return p.readByHash(&req)
	}
	if req.Cursor.Hash == 0 {
		page, ok, err := p.readByKey(ctx, &req)
		if ok || err != nil {
			return page, err
		}
	}
	page, err := p.readByHash(&req)
	if err == nil && page.Next.Partition > page.First.Partition {
		page = p.endBefore(&req, page, page.Next.Partition) // Key order resumes there.
	}
	return page, err
}

func (p Pager) partitionOf(req *Request, e *node.Listed) int {
	return p.Ring().Partition(req.DB.Key(e.Key))
}

// endBefore shortens a page, so that the next one starts with a partition.
func (p Pager) endBefore(req *Request, page Page, partition int) Page {
	for i := range slices.Backward(page.Entries) {
		if p.partitionOf(req, &page.Entries[i]) < partition {
			break
		}
		page.Entries = page.Entries[:i]
	}
	page.Next = startOf(partition)
	return page
}
