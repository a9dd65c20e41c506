package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/node"
)

// pageMax is the most keys in a page of GET /v1/keys.
const pageMax = 10_000

// listKeys serves GET /v1/keys.
func (s *Server) listKeys(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	req, err := s.parseRange(query, grantOf(w))
	if err != nil {
		return err
	}
	if req.Limit, err = parseCount(query, "limit", service.PageKeys, pageMax); err != nil {
		return err
	}
	sorted, err := parseSwitch(query, "sort")
	if err != nil {
		return err
	}
	if sorted || !query.Has("sort") && (query.Has("start") || query.Has("end")) {
		req.Order = node.ByKey
	}
	session := s.open(w, r, new(room))
	defer session.Close()
	page, err := session.Describe(req.ListRequest)
	if err != nil {
		return err
	}
	req.filter(&page)
	doc := client.KeyPage{
		Keys: make([]client.KeyInfo, len(page.Entries)), Cursor: page.Cursor, Complete: page.Complete,
		Sorted: req.Order == node.ByKey,
	}
	for i := range page.Entries {
		doc.Keys[i] = service.KeyInfo(&page.Entries[i])
	}
	return s.writeJSON(w, doc)
}
