package httpapi

import "net/http"

// recoverCluster serves POST /v1/cluster/recover.
func (s *Server) recoverCluster(w http.ResponseWriter, r *http.Request) error {
	force, err := parseForce(r)
	if err != nil {
		return err
	}
	ctx := s.deadline(r)
	defer ctx.End()
	if err := s.node.Recover(ctx, force); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
