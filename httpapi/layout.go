package httpapi

import (
	"context"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// parseLayout returns the layout that a request names.
func parseLayout(r *http.Request) (ring.Layout, error) {
	layout, err := ring.ParseLayout(strings.TrimPrefix(r.URL.Path, "/v1/cluster/layout/"))
	if err != nil {
		return "", invalid("%v", err)
	}
	return layout, nil
}

// planLayout serves GET /v1/cluster/layout/{name}.
func (s *Server) planLayout(w http.ResponseWriter, r *http.Request) error {
	layout, err := parseLayout(r)
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	p, err := s.node.PlanLayout(ctx, layout)
	if err != nil {
		return err
	}
	doc := client.LayoutPlan{From: p.From.String(), To: p.To.String(), Changes: p.Changes, Moved: p.Moved}
	if seesCounts(w) {
		doc.BytesToCopy = p.BytesToCopy
	}
	return s.writeJSON(w, doc)
}

// setLayout serves POST /v1/cluster/layout/{name}.
func (s *Server) setLayout(w http.ResponseWriter, r *http.Request) error {
	layout, err := parseLayout(r)
	if err != nil {
		return err
	}
	change := func(ctx context.Context, opts node.ChangeOptions) error { return s.node.SetLayout(ctx, layout, opts) }
	if err := s.changeTopology(r, change); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
