package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/client"
)

// cancelRebalance serves POST /v1/cluster/cancel.
func (s *Server) cancelRebalance(w http.ResponseWriter, r *http.Request) error {
	ctx := s.deadline(r)
	defer ctx.End()
	effects, err := s.node.CancelRebalance(ctx)
	if err != nil {
		return err
	}
	return s.writeJSON(w, client.Cancellation{Effects: effects})
}
