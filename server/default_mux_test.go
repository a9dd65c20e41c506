package server

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// An embedding program may serve its default mux to anyone. /debug/vars is not checked: Prometheus's client imports
// expvar, which registers it.
func TestNoDependencyAddsProfilesToTheDefaultMux(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/", "/metrics", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/profile", "/debug/requests"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil)); pattern != "" {
			t.Errorf("http.DefaultServeMux serves %s", pattern)
		}
	}
}
