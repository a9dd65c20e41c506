package httpapi

import (
	"net/http"
	"slices"

	"github.com/rs/cors"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// preflightSeconds is how long a browser may reuse the answer to a preflight. Every request is still checked.
const preflightSeconds = 600

// corsPolicy opens a route to the pages of Config.AllowOrigin. It never allows cookies. A nil *corsPolicy is that
// of a closed route, and changes no response.
type corsPolicy struct{ cors *cors.Cors }

// newCORSPolicy returns the policy for origins as browsers send them, or nil if there are none.
func newCORSPolicy(origins []string) *corsPolicy {
	if len(origins) == 0 {
		return nil
	}
	return &corsPolicy{cors.New(cors.Options{
		AllowOriginFunc: func(origin string) bool { return slices.Contains(origins, origin) },
		AllowedMethods:  []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodPost},
		// Libraries add headers of their own, and a page can read the error for one that a route refuses.
		AllowedHeaders:     []string{"*"},
		ExposedHeaders:     []string{"*"},
		MaxAge:             preflightSeconds,
		OptionsPassthrough: true,
	})}
}

// setHeaders sets Vary, and for an allowed page the headers that let it read the response.
func (p *corsPolicy) setHeaders(w http.ResponseWriter, r *http.Request) {
	if p != nil {
		p.cors.ServeHTTP(w, r, func(http.ResponseWriter, *http.Request) {})
	}
}

// allows reports whether r is from an allowed page.
func (p *corsPolicy) allows(r *http.Request) bool { return p != nil && p.cors.OriginAllowed(r) }

// isPreflight reports whether a browser asks if it may send a request. It is false for a nil policy.
func (p *corsPolicy) isPreflight(r *http.Request) bool {
	return p != nil && r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
}

// answerPreflight completes the response that setHeaders has prepared.
func (p *corsPolicy) answerPreflight(w http.ResponseWriter, r *http.Request) error {
	if !p.allows(r) {
		return validate.Errorf(client.ErrCrossOrigin, "the origin %q is not listed in --allow-origin", r.Header.Get("Origin"))
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
