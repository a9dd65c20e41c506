package service

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	// PageKeys is the usual number of keys in a page.
	PageKeys = 1000
	// CountedKeys is the number of keys in a page that is only counted.
	CountedKeys = 10_000
	// PageCopies is how often a page is in memory while the node makes it: from two replicas, and merged.
	PageCopies = 3

	pageBytes   = 1 << 20 // about the largest page
	listedBytes = 150     // about what an entry takes beside its key and value

	// unsortedPatience is the soft limit of an unsorted page, which must arrive within a client's short timeout.
	unsortedPatience = 250 * time.Millisecond
)

// CheckRange returns an error unless a client may list all keys that a request selects.
func CheckRange(g *auth.Grant, req *node.ListRequest) error {
	allowed := kv.PrefixRange(g.Prefix)
	asked := kv.Range{Start: req.Start, End: req.End}
	if both := asked.Intersect(allowed); bytes.Equal(both.Start, asked.Start) && bytes.Equal(both.End, asked.End) {
		return g.Check(auth.Read)
	}
	return g.CheckListing(req.Prefix)
}

// CheckBounds returns an error if a request's range ends before it starts.
func CheckBounds(req *node.ListRequest) error {
	if len(req.End) > 0 && bytes.Compare(req.Start, req.End) > 0 {
		return validate.Invalid("start %q sorts after end %q", req.Start, req.End)
	}
	return nil
}

// List returns a page of keys, whose memory replaces that of earlier results.
func (s *Session) List(req node.ListRequest) (node.Page, error) { return s.ListFrom(s.node.List, req) }

// ListInAnyOrder is List for a caller that only follows cursors, and does not rely on the order of partitions.
func (s *Session) ListInAnyOrder(req node.ListRequest) (node.Page, error) {
	return s.ListFrom(node.PageBuilder(anyOrderPage).From(s.node.List), req)
}

// Atomic is [node.Node.Atomic]. The builder must pass its listings through ListFrom.
func (s *Session) Atomic(build node.PageBuilder) node.PageSource { return s.node.Atomic(build) }

// anyOrderPage is a [node.PageBuilder] that continues past deleted keys for unsortedPatience.
func anyOrderPage(ctx context.Context, req node.ListRequest, list node.PageSource) (node.Page, error) {
	if req.Order.Sorted() {
		return list(ctx, req)
	}
	ctx = timelimit.WithSoftLimit(ctx, unsortedPatience)
	for {
		page, err := list(ctx, req)
		if err != nil || page.Complete || page.Truncated || len(page.Entries) > 0 || timelimit.SoftLimitPassed(ctx) {
			return page, err
		}
		req.Cursor = page.Cursor
	}
}

// ListFrom is List with another source than the node.
func (s *Session) ListFrom(source node.PageSource, req node.ListRequest) (node.Page, error) {
	return s.list(source, req, false)
}

// Describe is ListInAnyOrder for a page that shows each transaction wholly or not at all. It adds the sizes of large
// collections, which take further reads. With values, it removes the expired fields of hashes, and also holds the memory
// to encode one value at a time as JSON.
func (s *Session) Describe(req node.ListRequest) (node.Page, error) {
	return s.describe(anyOrderPage, req)
}

func (s *Session) describe(build node.PageBuilder, req node.ListRequest) (node.Page, error) {
	if err := CheckBounds(&req); err != nil {
		return node.Page{}, err
	}
	page, err := s.list(s.node.Atomic(build), req, true)
	if err != nil || !req.Values {
		return page, err
	}
	now := s.Now().UnixMilli()
	for i := range page.Entries {
		e := &page.Entries[i]
		e.Deleted = !collection.DropExpired(&e.Entry, now)
	}
	page.Entries = slices.DeleteFunc(page.Entries, func(e node.Listed) bool { return e.Deleted })
	return page, nil
}

func (s *Session) list(source node.PageSource, req node.ListRequest, describe bool) (node.Page, error) {
	if err := CheckRange(s.Grant, &req); err != nil {
		return node.Page{}, err
	}
	req.Bytes = min(pageBytes, max(clientmem.Small, int(s.Memory.Size()/32)))
	s.reads.dropValues()
	for {
		page, err := s.readPage(source, req, describe)
		var size, largest int
		for i := range page.Entries {
			size += len(page.Entries[i].Key) + len(page.Entries[i].Value) + listedBytes
			largest = max(largest, len(page.Entries[i].Value))
		}
		needed := PageCopies * size
		if describe {
			needed += jsonvalue.Expansion * min(largest, pageBytes) // Longer values expand far less; see jsonvalue.IsText.
		}
		if describe && largest > req.Bytes {
			s.Memory.Largest.Saw(min(largest, s.Value))
		}
		if err != nil || size <= clientmem.Small || s.reads.tryHoldRoom(max(s.Held(), needed)) {
			return page, err
		}
		// The page is dropped, and read again once there is memory.
		s.reads.dropValues()
		if err := s.Hold(needed); err != nil {
			return node.Page{}, err
		}
	}
}

// readPage limits how many pages are read at once, because their size is unknown until then.
func (s *Session) readPage(source node.PageSource, req node.ListRequest, describe bool) (node.Page, error) {
	most := req.Bytes
	if !req.Values && req.Limit > 0 {
		most = min(most, req.Limit*(s.Key+listedBytes))
	}
	if req.Values && describe { // A page has at least one value, whatever its size.
		most = max(most, int(s.Memory.Largest.Load()))
	}
	if err := s.reads.reserveUnsized(int64(PageCopies * most)); err != nil {
		return node.Page{}, err
	}
	defer s.reads.release()
	s.countRequest()
	ctx := s.begin(false)
	defer s.end(ctx)
	page, err := source(ctx, req)
	if err == nil && describe {
		err = s.Transactions.Measure(ctx, page.Entries)
	}
	return page, err
}

// EachPage calls visit for each page of a listing, until it returns an error.
func (s *Session) EachPage(req node.ListRequest, visit func(*node.Page) error) error {
	for {
		page, err := s.List(req)
		if err == nil {
			err = visit(&page)
		}
		if err != nil || page.Complete {
			return err
		}
		req.Cursor = page.Cursor
	}
}

// DeleteListed deletes the keys of a page that this session has listed, and returns the first error.
func (s *Session) DeleteListed(page *node.Page) error {
	err := s.Grant.Check(auth.Write)
	if err == nil {
		for _, reply := range s.performAll(deletesOf(page)) {
			err = cmp.Or(err, reply.Err)
		}
	}
	return err
}

func deletesOf(page *node.Page) []kv.Op {
	ops := make([]kv.Op, len(page.Entries))
	for i := range ops {
		ops[i].Verb = kv.Delete
		ops[i].Key = namespace.ID(page.Entries[i].DB).Key(page.Entries[i].Key)
	}
	return ops
}
