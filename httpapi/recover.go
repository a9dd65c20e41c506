package httpapi

import (
	"context"
	"net/http"

	"github.com/thunderdb/thunderdb/node"
)

// recoverer is a [Node] that supports recovery. A node that is still opening its store does not.
type recoverer interface {
	Recover(ctx context.Context, force bool) error
}

// recoverCluster serves POST /v1/cluster/recover.
func (s *Server) recoverCluster(w http.ResponseWriter, r *http.Request) error {
	force, err := parseForce(r)
	if err != nil {
		return err
	}
	n, ok := s.node.(recoverer)
	if !ok {
		return node.ErrNotReady
	}
	ctx := s.deadline(r)
	defer ctx.End()
	if err := n.Recover(ctx, force); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
