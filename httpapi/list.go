package httpapi

import (
	"context"
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/clientmem"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/node"
)

// Keys of a page of GET /v1/keys.
const (
	pageDefault = 1000
	pageMax     = 10_000
)

// listKeys serves GET /v1/keys.
func (s *Server) listKeys(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	req, err := parseRange(query, grantOf(w))
	if err != nil {
		return err
	}
	if req.Limit, err = parseCount(query, "limit", pageDefault, pageMax); err != nil {
		return err
	}
	sorted, err := parseSwitch(query, "sort")
	if err != nil {
		return err
	}
	if sorted || !query.Has("sort") && (query.Has("start") || query.Has("end")) {
		req.Order = node.ByKey
	}
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	page, err := s.list(httpconn.Context(r), &kept, req)
	if err != nil {
		return err
	}
	doc := client.KeyPage{
		Keys: make([]client.KeyInfo, len(page.Entries)), Cursor: page.Cursor, Complete: page.Complete,
		Sorted: req.Order == node.ByKey,
	}
	for i := range page.Entries {
		e := &page.Entries[i]
		info := client.KeyInfo{ETag: etag(e.Version), Size: e.Size}
		if t := collection.TypeOf(e.ContentType); t != collection.String {
			info.Type = t.String()
		}
		if e.Expires != 0 {
			expires := expiryTime(e.Expires)
			info.Expires = &expires
		}
		info.Key, info.KeyB64 = textOrBytes(e.Key)
		doc.Keys[i] = info
	}
	return s.writeJSON(w, doc)
}

const (
	// pageBytes is how large a page of a listing is at most, about.
	pageBytes = 1 << 20
	// listCopies is how often a page is in memory while a node makes it: as two replicas
	// have answered, and merged.
	listCopies = 3
	// listedBytes is about what an entry takes as JSON beside its key and value.
	listedBytes = 150
)

// list returns a page of a listing, within the time of one operation, and takes room for
// it, which replaces what was kept before.
func (s *Server) list(ctx context.Context, kept *room, req node.ListRequest) (node.Page, error) {
	req.Bytes = min(pageBytes, max(clientmem.Small, int(s.memory.Size()/32)))
	s.memory.Free(kept)
	for {
		page, err := s.makePage(ctx, req)
		if err != nil {
			return page, err
		}
		size := 0
		for i := range page.Entries {
			size += len(page.Entries[i].Key) + len(page.Entries[i].Value) + listedBytes
		}
		if size > clientmem.Small {
			size *= listCopies
		}
		if s.fits(kept, size) {
			return page, nil
		}
		page = node.Page{} // it is let go, and made again when there is room
		if err := s.afford(ctx, kept, size); err != nil {
			return page, err
		}
	}
}

// makePage has the node make a page. Only so many are made at once, for nobody knows
// before how large they will be.
func (s *Server) makePage(ctx context.Context, req node.ListRequest) (node.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeouts.Request)
	defer cancel()
	taken, err := s.reading.take(ctx, int64(listCopies*req.Bytes))
	if err != nil {
		return node.Page{}, err
	}
	defer s.reading.end(taken)
	page, err := s.node.List(ctx, req)
	if err == nil && !req.Values {
		err = txn.Of(s.node).Measure(ctx, page.Entries)
	}
	return page, err
}
