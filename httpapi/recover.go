package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/node"
)

// recoverCluster serves POST /v1/cluster/recover.
func (s *Server) recoverCluster(w http.ResponseWriter, r *http.Request) error {
	force, err := parseForce(r)
	if err != nil {
		return err
	}
	n, ok := s.node.(service.Recoverer)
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
