package httpapi

import (
	"context"
	"fmt"
	"net/http"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node"
)

// canceller is a Node that can undo a rebalance; see [node.Node.CancelRebalance].
type canceller interface {
	CancelRebalance(ctx context.Context) (effects []string, err error)
}

var _ canceller = (*node.Node)(nil)

// cancelRebalance serves POST /v1/cluster/cancel.
func (s *Server) cancelRebalance(w http.ResponseWriter, r *http.Request) error {
	n, ok := s.node.(canceller)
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
