package httpapi

import (
	"context"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/ring"
)

// layoutRequest returns the layout that a request names, and the node that can change to it.
func (s *Server) layoutRequest(r *http.Request) (ring.Layout, Node, error) {
	layout, err := ring.ParseLayout(strings.TrimPrefix(r.URL.Path, "/v1/cluster/layout/"))
	if err != nil {
		return "", nil, invalid("%v", err)
	}
	return layout, s.node, nil
}

// planLayout serves GET /v1/cluster/layout/{name}.
func (s *Server) planLayout(w http.ResponseWriter, r *http.Request) error {
	layout, changer, err := s.layoutRequest(r)
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	p, err := changer.PlanLayout(ctx, layout)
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
	layout, changer, err := s.layoutRequest(r)
	if err != nil {
		return err
	}
	if err := s.changeTopology(r, func(ctx context.Context) error { return changer.SetLayout(ctx, layout) }); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
