package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	appOrigin = "https://app.example"
	fromApp   = "Origin: " + appOrigin
	crossSite = "Sec-Fetch-Site: cross-site"
	asCluster = "Authorization: Bearer " + clusterToken
)

func serveApp(t *testing.T, f *fake) *Server {
	t.Helper()
	return f.serve(t, Config{
		AllowOrigin: []string{"http://localhost:5173", "HTTPS://App.Example:443"},
		Accepts:     only(clusterToken),
		Clients:     clientsOf(t, "reader read"),
		KnownHost:   func(host string) bool { return host == "example.com" },
	})
}

func preflight(s *Server, method, target, origin string) *httptest.ResponseRecorder {
	return ask(s, "OPTIONS", target, "", "Origin: "+origin, crossSite,
		"Access-Control-Request-Method: "+method, "Access-Control-Request-Headers: authorization,if-match,traceparent")
}

// corsHeaders returns the names of a response's Access-Control headers.
func corsHeaders(w *httptest.ResponseRecorder) (names []string) {
	for name := range w.Header() {
		if strings.HasPrefix(name, "Access-Control-") {
			names = append(names, name)
		}
	}
	return names
}

func wantReadable(t *testing.T, w *httptest.ResponseRecorder, status int) {
	t.Helper()
	readable := header(w, "Access-Control-Allow-Origin") == appOrigin && header(w, "Access-Control-Expose-Headers") == "*"
	if w.Code != status || !readable || header(w, "Vary") != "Origin" || len(corsHeaders(w)) != 2 {
		t.Errorf("got %d %v %s, want %d, readable by the page", w.Code, w.Header(), w.Body, status)
	}
}

func TestAllowedPageReadsResponsesAndErrors(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := serveApp(t, f)
	page := func(method, target, body string, headers ...string) *httptest.ResponseRecorder {
		return ask(s, method, target, body, append(headers, fromApp, crossSite)...)
	}
	wantReadable(t, page("PUT", "/v1/kv/k", "<script>", asCluster, "Content-Type: text/html"), 201)
	value := page("GET", "/v1/kv/k", "", asCluster)
	wantReadable(t, value, 200)
	if header(value, "Content-Security-Policy") != "sandbox" || header(value, "Cross-Origin-Resource-Policy") != "same-origin" {
		t.Errorf("the value has left its sandbox: %v", value.Header())
	}
	wantReadable(t, page("GET", "/v1/kv/k", "", asCluster, "If-None-Match: "+header(value, "ETag")), 304)
	wantReadable(t, page("GET", "/v1/kv/k", "", asCluster, "Range: bytes=1-"), 206)
	wantReadable(t, page("GET", "/v1/keys", "", asCluster), 200)
	wantReadable(t, page("POST", "/v1/batch", `[{"op":"get","key":"k"}]`, asCluster), 200)
	wantReadable(t, page("POST", "/v1/txn", `{`, asCluster), 400)
	wantReadable(t, page("GET", "/v1/watch?typo=1", "", asCluster), 400)
	wantReadable(t, page("PUT", "/v1/kv/k", "v"), 401)
	wantReadable(t, page("PUT", "/v1/kv/k", "v", "Authorization: Bearer "+tokenOf("reader")), 403)
	wantReadable(t, page("GET", "/v1/kv/missing", "", asCluster), 404)
	wantReadable(t, page("GET", "/v1/key/k", "", asCluster), 404)
	wantReadable(t, page("POST", "/v1/kv/k", "v", asCluster), 405)
	wantReadable(t, page("PUT", "/v1/kv/k", "v", asCluster, "If-None-Match: *"), 412)
	wantReadable(t, page("GET", "http://evil.example/v1/kv/k", "", asCluster), 421)
	f.do = func(context.Context, *kv.Op) error { return errUnavailableForTest }
	wantReadable(t, page("GET", "/v1/kv/k", "", asCluster), 503)
	s.inFlight.Add(int64(s.limits.InFlight))
	wantReadable(t, page("GET", "/v1/kv/k", "", asCluster), 429)
}

func TestPreflightNeedsNoTokenAndNoCapacity(t *testing.T) {
	t.Parallel()
	s := serveApp(t, newFake(t))
	s.inFlight.Add(int64(s.limits.InFlight))
	for _, method := range []string{"GET", "HEAD", "PUT", "PATCH", "DELETE"} {
		w := preflight(s, method, "/v1/kv/k", appOrigin)
		for name, want := range map[string]string{
			"Origin": appOrigin, "Methods": method, "Headers": "authorization,if-match,traceparent", "Credentials": "",
		} {
			if got := header(w, "Access-Control-Allow-"+name); w.Code != http.StatusNoContent || got != want {
				t.Errorf("%s: got %d with Access-Control-Allow-%s %q, want 204 with %q", method, w.Code, name, got, want)
			}
		}
	}
	wantResponse(t, preflight(s, "PUT", "http://evil.example/v1/kv/k", appOrigin), 421, "not an allowed host")
	wantResponse(t, ask(s, "OPTIONS", "/v1/kv/k", "", fromApp), 401, "a token is required")
}

func TestOtherOriginsStayRefused(t *testing.T) {
	t.Parallel()
	s := serveApp(t, newFake(t))
	for _, origin := range []string{"http://app.example", "https://app.example:8443", "https://a.app.example", "https://app.example.org", "null", ""} {
		for _, c := range []struct {
			w      *httptest.ResponseRecorder
			status int
			text   string
		}{
			{preflight(s, "PUT", "/v1/kv/k", origin), 403, "not listed in --allow-origin"},
			{ask(s, "PUT", "/v1/kv/k", "v", asCluster, crossSite, "Origin: "+origin), 403, "cross_origin"},
			{ask(s, "GET", "/v1/kv/k", "", asCluster, crossSite, "Origin: "+origin), 404, "not_found"},
		} {
			wantResponse(t, c.w, c.status, c.text)
			if corsHeaders(c.w) != nil || !strings.HasPrefix(header(c.w, "Vary"), "Origin") {
				t.Errorf("%q: got %v, want Vary: Origin and no access", origin, c.w.Header())
			}
		}
	}
}

func TestOnlyTheRoutesForKeysAreOpened(t *testing.T) {
	t.Parallel()
	open := map[string]bool{"/v1/kv/{key}": true, "/v1/keys": true, "/v1/batch": true, "/v1/txn": true, "/v1/watch": true}
	s := serveApp(t, newFake(t))
	for _, rt := range s.routes {
		target, _, _ := strings.Cut(rt.path, "{")
		if rt.prefix != "" {
			target += "1"
		}
		for method := range rt.methods {
			if w := preflight(s, method, target, appOrigin); (corsHeaders(w) != nil) != open[rt.path] {
				t.Errorf("preflight of %s %s: got %v, want it granted: %t", method, target, w.Header(), open[rt.path])
			}
			w := ask(s, method, target, "", fromApp, crossSite)
			if (corsHeaders(w) != nil) != open[rt.path] {
				t.Errorf("%s %s: got %v, want it readable: %t", method, target, w.Header(), open[rt.path])
			}
			if !open[rt.path] && (!isRead(method) || rt.sameOrigin) {
				wantResponse(t, w, 403, "cross_origin")
			}
		}
	}
}

func TestRefusedPageIsToldWhatAllowOriginDoes(t *testing.T) {
	t.Parallel()
	const closed = "--allow-origin does not open this route"
	const fromOther = "Origin: https://other.example"
	s := serveApp(t, newFake(t))
	wantResponse(t, ask(s, "POST", commandPath, `["PING"]`, asCluster, fromApp, crossSite), 403, closed)
	wantResponse(t, ask(s, "GET", "/debug/pprof/heap", "", asCluster, fromApp, crossSite), 403, closed)
	wantResponse(t, preflight(s, "POST", commandPath, appOrigin), 403, closed)
	wantResponse(t, ask(s, "PUT", "/v1/kv/k", "v", asCluster, fromOther, crossSite), 403, "list the origin in --allow-origin")
	wantResponse(t, ask(s, "POST", commandPath, `["PING"]`, asCluster, fromOther, crossSite), 403, "forward the Host header")
}

func TestNoCORSHeadersWithoutAllowedOrigins(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for status, w := range map[int]*httptest.ResponseRecorder{
		405: preflight(s, "PUT", "/v1/kv/k", appOrigin),
		403: ask(s, "PUT", "/v1/kv/k", "v", fromApp, crossSite),
		404: ask(s, "GET", "/v1/kv/k", "", fromApp, crossSite),
	} {
		if w.Code != status || corsHeaders(w) != nil || header(w, "Vary") != "" {
			t.Errorf("got %d %v, want %d without CORS headers", w.Code, w.Header(), status)
		}
	}
}
