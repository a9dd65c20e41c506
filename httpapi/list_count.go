package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/thunderdb/thunderdb/service"
)

// keyCount is the response to GET /v1/keys?count=true. Unless it is Complete, the request must be repeated with Cursor.
type keyCount struct {
	Count    int64  `json:"count"`
	Cursor   string `json:"cursor"`
	Complete bool   `json:"complete"`
}

// takeCountParam reports whether a listing has count=true. It removes that parameter if it is true or false. A number is
// left to be refused, because that is the size of a page in Redis.
func takeCountParam(query url.Values) (counts bool) {
	text := query.Get("count")
	counts = strings.EqualFold(text, "true")
	if counts || strings.EqualFold(text, "false") {
		query.Del("count")
	}
	return counts
}

// checkCountParams returns an error if a count has a parameter that only a listing can apply.
func checkCountParams(query url.Values, req *listing) error {
	var name string
	switch {
	case query.Has("limit"):
		name = "limit"
	case req.Values:
		name = "values"
	case len(req.separators) > 0:
		name = "separator"
	default:
		return nil
	}
	return invalid("count=true counts all selected keys and returns none, so it cannot be combined with %s", name)
}

// countKeys serves GET /v1/keys?count=true, as the dry run of a deletion.
func (s *Server) countKeys(w http.ResponseWriter, r *http.Request, session *service.Session, keys *keyRange) error {
	keys.Limit = service.CountedKeys
	_, timeout := s.timeLimit(r)
	found, err := keys.deletePages(session, lastPageStart(timeout), true)
	if err != nil {
		return err
	}
	return s.writeJSON(w, keyCount{Count: found.Count, Cursor: found.Cursor, Complete: found.Complete})
}
