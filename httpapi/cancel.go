package httpapi

import (
	"fmt"
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// cancelRebalance serves POST /v1/cluster/cancel.
func (s *Server) cancelRebalance(w http.ResponseWriter, r *http.Request) error {
	n, ok := s.node.(service.Canceller)
	if !ok {
		return fmt.Errorf("%w: this node cannot cancel a rebalance", feature.ErrDisabled)
	}
	ctx := s.deadline(r)
	defer ctx.End()
	effects, err := n.CancelRebalance(ctx)
	if err != nil {
		return err
	}
	return s.writeJSON(w, client.Cancellation{Effects: effects})
}
