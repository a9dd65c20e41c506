package httpapi

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
)

// A refused write stores nothing. The same headers do not affect a listing.
func TestWritesHonorOrRefuseHeadersThatChangeTheirMeaning(t *testing.T) {
	t.Parallel()
	routes := map[string]struct{ target, body, contentType string }{
		"PUT /v1/kv":     {"/v1/kv/k", "new", "text/plain"},
		"DELETE /v1/kv":  {"/v1/kv/k", "", ""},
		"POST /v1/batch": {"/v1/batch", `[{"op":"put","key":"k","value":"new"}]`, "application/json"},
		"POST /v1/bulk":  {"/v1/bulk", "k new\n", "text/plain"},
		"POST /put":      {"/put", `{"k":"new"}`, "application/json"},
		"POST /batch":    {"/batch", `{"k":"new"}`, "application/json"},
		"DELETE /delete": {"/delete/k", "", ""},
	}
	const date = "Sun, 06 Nov 1994 08:49:37 GMT"
	for line, want := range map[string]struct{ onKey, elsewhere int }{
		"Content-Range: bytes 5-9/10":         {400, 400},
		"Range: bytes=0-4":                    {400, 400},
		"Content-Encoding: gzip":              {415, 415},
		"Content-Encoding: identity":          {200, 200},
		"If-Unmodified-Since: " + date:        {400, 400},
		"If-Modified-Since: " + date:          {400, 400},
		`If-Match: "x"`:                       {412, 400},
		"If-None-Match: *":                    {412, 400},
		`If-None-Match: "x"`:                  {200, 400},
		"ThunderDB-TTL: 1h":                   {200, 400},
		"ThunderDB-Expires: " + date:          {400, 400},
		"Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg": {400, 400},
		"Content-Digest: sha-256=:YQ==:":      {400, 400},
		"X-HTTP-Method-Override: PATCH":       {400, 400},
		"Content-Language: de":                {200, 200},
		"X-Forwarded-For: 10.0.0.1":           {200, 200},
	} {
		for name, route := range routes {
			if name == "POST /v1/bulk" && line == "If-None-Match: *" {
				continue // It is honored: see TestImportWithIfNoneMatchKeepsExistingKeys.
			}
			f := newFake(t)
			s := f.serve(t, Config{})
			ask(s, "PUT", "/v1/kv/k", "old")
			method, _, _ := strings.Cut(name, " ")
			w := ask(s, method, route.target, route.body, "Content-Type: "+route.contentType, line)
			wanted := want.elsewhere
			if strings.HasSuffix(name, "/v1/kv") {
				wanted = want.onKey
			}
			if name == "DELETE /v1/kv" && strings.HasPrefix(line, "ThunderDB-TTL") {
				wanted = 400
			}
			header, _, _ := strings.Cut(line, ":")
			if ok := w.Code < 300; ok != (wanted == 200) || !ok && w.Code != wanted ||
				w.Code == 400 && !strings.Contains(strings.ToLower(w.Body.String()), strings.ToLower(header)) {
				t.Errorf("%s with %s: %d %s, want %d", name, line, w.Code, w.Body, wanted)
			}
			if kept := string(f.Entries["k"].Value) == "old"; kept != (wanted != 200) {
				t.Errorf("%s with %s: k is now %v, want changed = %t", name, line, f.Entries["k"], wanted == 200)
			}
		}
		if w := ask(newFake(t).serve(t, Config{}), "GET", "/v1/keys", "", line); w.Code != http.StatusOK {
			t.Errorf("GET /v1/keys with %s: got %d %s, want 200", line, w.Code, w.Body)
		}
	}
}

// A header is harmless if RFC 9110 tells servers to ignore it, or if it only states what is true anyway.
func TestWritesIgnoreHarmlessHeaders(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	const date = "Sun, 06 Nov 1994 08:49:37 GMT"
	for _, headers := range [][]string{
		{"Content-Range: bytes 0-2/3"}, // curl -C - sends this for a whole file.
		{"If-Match: *", "If-Unmodified-Since: " + date},
		{`If-None-Match: "x"`, "If-Modified-Since: " + date},
	} {
		ask(s, "PUT", "/v1/kv/k", "old")
		if w := ask(s, "PUT", "/v1/kv/k", "new", headers...); w.Code != http.StatusNoContent {
			t.Errorf("PUT with %q: got %d %s, want 204", headers, w.Code, w.Body)
		}
	}
	if w := ask(s, "POST", "/put?ttl=1h", `{"k":"new"}`); w.Code != http.StatusBadRequest {
		t.Errorf("POST /put with a ttl, which it does not support: got %d %s, want 400", w.Code, w.Body)
	}
}

// A real connection and a plain ResponseWriter must get the same response.
func TestReadsHonorRangesAndPreconditions(t *testing.T) {
	t.Parallel()
	const (
		tag = `"0190000000010000-0000000000000007"`
		at  = "Mon, 10 Jun 2024 02:35:18 GMT" // the time in tag
	)
	ours := newFake(t).serve(t, Config{})
	plain := newFake(t).serve(t, Config{})
	c := dial(t, start(t, ours))
	in := bufio.NewReader(c)
	for _, s := range []*Server{ours, plain} {
		ask(s, "PUT", "/v1/kv/k", "0123456789", "Content-Type: text/x")
	}
	for headers, want := range map[string]struct {
		status      int
		body, about string // about is the Content-Range.
	}{
		"Range: bytes=5-":                                    {206, "56789", "bytes 5-9/10"},
		"Range: bytes=-3":                                    {206, "789", "bytes 7-9/10"},
		"Range: bytes=0-1,5-6":                               {206, "\r\n\r\n56\r\n", ""},
		"Range: bytes=10-":                                   {416, "range_not_satisfiable", "bytes */10"},
		"Range: lines=1-2":                                   {200, "0123456789", ""},
		"Range: bytes=5-\r\nIf-Range: " + tag:                {206, "56789", "bytes 5-9/10"},
		"Range: bytes=5-\r\nIf-Range: \"x\"":                 {200, "0123456789", ""},
		"Range: bytes=5-\r\nIf-None-Match: " + tag:           {304, "", ""},
		"If-Modified-Since: Mon, 10 Jun 2024 02:35:19 GMT":   {304, "", ""},
		"If-Modified-Since: " + at:                           {200, "0123456789", ""},
		"If-Modified-Since: Mon, 10 Jun 2024 02:35:17 GMT":   {200, "0123456789", ""},
		"If-Unmodified-Since: Mon, 10 Jun 2024 02:35:17 GMT": {412, "precondition_failed", ""},
		"If-Unmodified-Since: " + at:                         {200, "0123456789", ""},
		"If-None-Match: \"x\"\r\nIf-None-Match: " + tag:      {304, "", ""},
		"If-None-Match: \"x\"\r\nIf-Modified-Since: " + at:   {200, "0123456789", ""},
	} {
		resp, body := exchangeRaw(t, c, in, "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\n"+headers+"\r\n\r\n")
		w := ask(plain, "GET", "/v1/kv/k", "", strings.Split(headers, "\r\n")...)
		recorded := w.Result()
		for _, got := range []struct {
			resp *http.Response
			body string
		}{{resp, body}, {recorded, w.Body.String()}} {
			if got.resp.StatusCode != want.status || !strings.Contains(got.body, want.body) ||
				got.resp.Header.Get("Content-Range") != want.about {
				t.Errorf("GET with %q: got %d %v %s, want %d with %q and Content-Range %q",
					headers, got.resp.StatusCode, got.resp.Header, got.body, want.status, want.body, want.about)
			}
		}
		for _, name := range []string{"Etag", "Last-Modified"} {
			if values := resp.Header.Values(name); len(values) != 1 {
				t.Errorf("GET with %q: %s = %q, want exactly one value", headers, name, values)
			}
		}
	}
}
