package httpapi

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// truncatingProxy passes on the first keep bytes of a response as if they were all of it.
type truncatingProxy struct {
	node       *Server
	keep, size int
}

func (p *truncatingProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	p.node.ServeHTTP(w, r)
	header := http.Header{"Server": {"proxy"}}
	for name, values := range w.Header() {
		header[http.CanonicalHeaderKey(name)] = values
	}
	p.size = w.Body.Len()
	return &http.Response{StatusCode: w.Code, Header: header, ContentLength: -1, Body: io.NopCloser(io.LimitReader(w.Body, int64(p.keep)))}, nil
}

func TestClientDetectsTruncationAtEveryByte(t *testing.T) {
	t.Parallel()
	ctx, proxy := t.Context(), &truncatingProxy{node: newFake(t).serve(t, Config{})}
	ask(proxy.node, "PUT", "/v1/kv/a", `{"done":true}`)
	ask(proxy.node, "PUT", "/v1/kv/b", "2")
	c, err := client.Options{Tries: 1, HTTP: &http.Client{Transport: proxy}}.New()
	if err != nil {
		t.Fatal(err)
	}
	failure := func(_ any, err error) error { return err }
	for name, call := range map[string]func() error{
		"export":   func() error { return c.ExportTo(ctx, "", io.Discard) },
		"keys":     func() error { return failure(c.KeyPage(ctx, "", "", 0)) },
		"document": func() error { return failure(c.Document(ctx, "/v1/whoami")) },
		"batch":    func() error { return failure(c.Batch(ctx, []client.BatchOp{client.GetOp("a"), client.GetOp("b")})) },
		"import":   func() error { return failure(c.Import(ctx, client.Text, strings.NewReader("b 2\n"), nil)) },
	} {
		proxy.keep = 1 << 20
		if err := call(); err != nil {
			t.Errorf("%s in full: %v", name, err)
		}
		for proxy.keep = range proxy.size {
			if call() == nil && proxy.keep < proxy.size-len("\n") {
				t.Errorf("%s succeeded with %d of %d bytes", name, proxy.keep, proxy.size)
			}
		}
	}
	proxy.keep = 1 << 20
	var got bytes.Buffer
	if err := c.ExportTo(ctx, "", &got); err != nil || got.String() != ask(proxy.node, "GET", "/v1/export", "").Body.String() {
		t.Errorf("the client's export differs from the plain one: %q, %v", &got, err)
	}
}

func TestSlowExportSendsHeartbeatsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := newFake(t).serve(t, Config{Now: func() time.Time { now = now.Add(heartbeatInterval); return now }})
	for i := range exportPage + 1 {
		s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PUT", fmt.Sprint(keyPrefix, i), nil))
	}
	for _, want := range []bool{false, true} {
		w := ask(s, "GET", "/v1/export", "", fmt.Sprint(headerEnd, ": ", want))
		if got := strings.Contains(w.Body.String(), "\n\n") && w.Flushed; got != want {
			t.Errorf("heartbeat sent: %v, want %v", got, want)
		}
	}
}

// watchedBody fails a test if the response starts before the body has been read.
type watchedBody struct {
	io.Reader
	t *testing.T
	w *httptest.ResponseRecorder
}

func (b watchedBody) Read(p []byte) (int, error) {
	if b.w.Body.Len() > 0 {
		b.t.Error("the response started before the end of the request")
	}
	return b.Reader.Read(p)
}

func TestProxiedImportRespondsAfterItsBody(t *testing.T) {
	t.Parallel()
	const lines = 20_000 // their errors exceed maxHeld
	body := strings.Repeat("bad-line\n", lines)
	for _, length := range []int64{-1, int64(len(body))} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest("POST", bulkPath, watchedBody{strings.NewReader(body), t, w})
		r.Close, r.ContentLength = true, length
		r.Header.Set("Content-Type", "text/plain")
		newFake(t).serve(t, Config{}).ServeHTTP(w, r)
		got := w.Body.String()
		omitted := lines - strings.Count(got, `"line":`)
		if (omitted > 0) != (length < 0) || omitted > 0 && !strings.Contains(got, fmt.Sprintf(`"%d more failed`, omitted)) ||
			!strings.Contains(got, `"failed":20000,"done":true`) {
			t.Errorf("import of length %d: %d errors omitted, response ends %q; want totals, and counted omissions only for an unknown length",
				length, omitted, got[max(0, len(got)-200):])
		}
	}
}

func TestConsoleHeaderAdmitsOnlyKnownOrigins(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{KnownHost: func(host string) bool { return host != "rebound.test" }})
	for headers, want := range map[string]int{
		"Origin: http://db.test|ThunderDB-Console: true":                            204,
		"Origin: http://db.test":                                                    403,
		"Origin: null|ThunderDB-Console: true":                                      403,
		"Origin: http://rebound.test|ThunderDB-Console: true":                       403,
		"Origin: http://db.test|ThunderDB-Console: true|Sec-Fetch-Site: cross-site": 403,
	} {
		if w := ask(s, "DELETE", "/v1/kv/k", "", strings.Split(headers, "|")...); w.Code != want {
			t.Errorf("%s: %d, want %d", headers, w.Code, want)
		}
	}
}

func TestQueryKeyRespectsTokenPrefix(t *testing.T) {
	t.Parallel()
	token, clients := strings.Repeat("t", 32), new(Clients)
	if err := clients.Set(fmt.Appendf(nil, "shop sha256:%x write prefix=shop/", sha256.Sum256([]byte(token)))); err != nil {
		t.Fatal(err)
	}
	s := newFake(t).serve(t, Config{Accepts: func(string) bool { return false }, Clients: clients})
	for target, want := range map[string]int{"?key=shop//a": 201, "?key=other": 403, "other?key=shop/a": 403, "?key=shop/a&key=other": 400} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("PUT", keyPrefix+target, nil)
		r.Header.Set("Authorization", "Bearer "+token)
		s.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%s: %d, want %d", target, w.Code, want)
		}
	}
}
