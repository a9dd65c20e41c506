package httpapi

import (
	"net/http"

	"github.com/thunderdb/thunderdb/service/top"
)

// showTop serves GET /v1/top.
func (s *Server) showTop(w http.ResponseWriter, r *http.Request) error {
	limit, err := parseLimit(r, 10, top.MaxLimit)
	if err != nil {
		return err
	}
	return s.writeJSON(w, s.service.Top.Top(r.Context(), grantOf(w), limit))
}

// showSlowLog serves GET /v1/slowlog.
func (s *Server) showSlowLog(w http.ResponseWriter, r *http.Request) error {
	limit, err := parseLimit(r, 128, top.MaxSlowLogLimit)
	if err != nil {
		return err
	}
	log, err := s.service.Top.SlowLogs(r.Context(), grantOf(w), limit)
	if err != nil {
		return err
	}
	return s.writeJSON(w, log)
}

func parseLimit(r *http.Request, absent, most int) (int, error) {
	query, err := parseQuery(r.URL)
	if err != nil {
		return 0, err
	}
	return parseCount(query, "limit", absent, most)
}
