package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// fromBrowser returns the headers that Chromium sends with a page's request. Chromium omits Sec-Fetch-Site for a plain
// http:// address other than loopback.
func fromBrowser(site, mode, dest, origin string) http.Header {
	h := http.Header{
		"User-Agent": {"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/143.0.0.0 Safari/537.36"},
		"Accept":     {"*/*"}, "Accept-Encoding": {"gzip, deflate, br, zstd"}, "Accept-Language": {"en-US,en;q=0.9"},
	}
	if site != "" {
		h["Sec-Fetch-Site"], h["Sec-Fetch-Mode"], h["Sec-Fetch-Dest"] = []string{site}, []string{mode}, []string{dest}
	}
	if origin != "" {
		h["Origin"] = []string{origin}
	}
	return h
}

// A page that is open in a browser must not be able to change a node that requires no token.
func TestCrossOriginWritesAreRefused(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.leave = func() error { t.Error("a cross-origin request called Leave"); return nil }
	f.forget = func(string, bool) error { t.Error("a cross-origin request called Forget"); return nil }
	f.copies = func(int) error { t.Error("a cross-origin request called SetReplicas"); return nil }
	s := f.serve(t, Config{})
	for _, asked := range [][3]string{
		{"POST", "/v1/batch", `[{"op":"put","key":"k","value":"<script>","content_type":"text/html"}]`},
		{"POST", "/v1/bulk", "k v\n"}, {"POST", "/put", `{"k":"v"}`}, {"POST", "/batch", `{"k":"v"}`},
		{"PUT", "/v1/kv/k", "v"}, {"DELETE", "/v1/kv/k", ""}, {"DELETE", "/delete/k", ""},
		{"POST", "/v1/cluster/leave", ""}, {"POST", "/v1/cluster/forget/n2", ""}, {"POST", "/v1/cluster/replicas/1", ""},
	} {
		for name, h := range map[string]http.Header{
			"a form":                        fromBrowser("cross-site", "navigate", "document", "http://evil.example"),
			"a script":                      fromBrowser("cross-site", "no-cors", "empty", "http://evil.example"),
			"a form without a referrer":     fromBrowser("cross-site", "navigate", "document", "null"),
			"another port of this machine":  fromBrowser("same-site", "no-cors", "empty", "http://n1:3000"),
			"a value that the node serves":  fromBrowser("cross-site", "no-cors", "empty", "null"),
			"a script, node not loopback":   fromBrowser("", "", "", "http://evil.example"),
			"a sandbox, node not loopback":  fromBrowser("", "", "", "null"),
			"another port, not on loopback": fromBrowser("", "", "", "http://n1:3000"),
		} {
			r := httptest.NewRequest(asked[0], "http://n1:8080"+asked[1], strings.NewReader(asked[2]))
			r.Header = h
			r.Header.Set("Content-Type", "text/plain")
			w := newRecorder()
			s.ServeHTTP(w, r)
			if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), `"code":"cross_origin"`) {
				t.Errorf("%s from %s: got %d %s, want 403 cross_origin", asked, name, w.Code, w.Body)
			}
		}
	}
	if len(f.Entries) > 0 {
		t.Errorf("cross-origin requests wrote %d entries, want none", len(f.Entries))
	}
	for name, h := range map[string]http.Header{
		"a program":                         {},
		"a page of the node":                fromBrowser("same-origin", "cors", "empty", "http://n1:8080"),
		"a page of the node, not loopback":  fromBrowser("", "", "", "http://n1:8080"),
		"who types an address in a browser": fromBrowser("none", "navigate", "document", ""),
	} {
		r := httptest.NewRequest("PUT", "http://n1:8080/v1/kv/k", strings.NewReader("v"))
		r.Header = h
		w := newRecorder()
		s.ServeHTTP(w, r)
		if w.Code/100 != 2 {
			t.Errorf("PUT from %s: got %d %s, want 2xx", name, w.Code, w.Body)
		}
	}
}

// Anyone can point a DNS name at a node (DNS rebinding).
func TestUnknownHostIsRefusedExceptOnPublicRoutes(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{KnownHost: func(host string) bool { return host == "n1:8080" }})
	for url, want := range map[string]int{
		"http://n1:8080/v1/keys": 200, "http://evil.example:8080/v1/keys": 421, "http://evil.example:8080/v1/export": 421,
		"http://evil.example:8080/metrics": 421, "http://evil.example:8080/none": 421, "http://evil.example:8080/readyz": 200, "http://evil.example:8080/": 200,
	} {
		r := httptest.NewRequest("GET", url, nil)
		r.Header = fromBrowser("", "", "", "") // The browser considers this a same-origin request.
		w := newRecorder()
		s.ServeHTTP(w, r)
		if w.Code != want || want == 421 && !strings.Contains(w.Body.String(), `\"evil.example:8080\" is not an allowed host`) {
			t.Errorf("GET %s: got %d %s, want %d (a 421 must name the host)", url, w.Code, w.Body, want)
		}
	}
}

// A browser that opens a value must not run its scripts or expose it to a page of another origin.
func TestValuesAreSandboxed(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	r := httptest.NewRequest("PUT", "/v1/kv/page", strings.NewReader("<script>alert(1)</script>"))
	r.Header.Set("Content-Type", "text/html")
	s.ServeHTTP(newRecorder(), r)
	for _, part := range []string{"", "bytes=1-"} {
		r := httptest.NewRequest("GET", "/v1/kv/page", nil)
		r.Header["Range"] = []string{part}
		w := newRecorder()
		s.ServeHTTP(w, r)
		if h := w.Header(); w.Code/100 != 2 || h.Get("Content-Security-Policy") != "sandbox" || h.Get("X-Content-Type-Options") != "nosniff" ||
			h.Get("Cross-Origin-Resource-Policy") != "same-origin" {
			t.Errorf("GET with Range %q: got %d %v, want 2xx with sandbox, nosniff and same-origin", part, w.Code, h)
		}
	}
}
