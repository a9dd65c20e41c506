package httpapi

import (
	"bufio"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

func TestPutStoresOnlyABodyThatMatchesItsDigest(t *testing.T) {
	t.Parallel()
	const ofNew, ofNothing = "Content-MD5: Iq9kXRhZy1ym2gxITx836g==", "Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg=="
	for name, c := range map[string]struct {
		target, body string
		headers      []string
		stored       bool
	}{
		"right":              {"/v1/kv/k", "new", []string{ofNew}, true},
		"without padding":    {"/v1/kv/k", "new", []string{strings.TrimRight(ofNew, "=")}, true},
		"of an empty body":   {"/v1/kv/k", "", []string{ofNothing}, true},
		"with a condition":   {"/v1/kv/k", "new", []string{ofNew, "If-Match: *"}, true},
		"wrong":              {"/v1/kv/k", "new", []string{ofNothing}, false},
		"body is missing":    {"/v1/kv/k", "", []string{ofNew}, false},
		"the second differs": {"/v1/kv/k", "new", []string{ofNew, ofNothing}, false},
		"malformed":          {"/v1/kv/k", "new", []string{"Content-MD5: ?"}, false},
		"of a collection":    {"/v1/kv/k?type=list", `["a"]`, []string{ofNew}, false},
	} {
		f := newFake(t)
		s := f.serve(t, Config{})
		ask(s, "PUT", "/v1/kv/k", "old")
		w := ask(s, "PUT", c.target, c.body, c.headers...)
		value := string(f.Entries["k"].Value)
		if c.stored && (w.Code != 204 || value != c.body) {
			t.Errorf("%s: got %d %s and the value %q, want 204 and %q", name, w.Code, w.Body, value, c.body)
		}
		refused := w.Code == 400 && strings.Contains(w.Body.String(), "does not match the body")
		if !c.stored && (!refused || value != "old") {
			t.Errorf("%s: got %d %s and the value %q, want 400 and the old value", name, w.Code, w.Body, value)
		}
	}
}

func md5Of(body string) string {
	sum := md5.Sum([]byte(body))
	return "Content-MD5: " + base64.StdEncoding.EncodeToString(sum[:])
}

// sendWithTrailer sends a chunked request to a node whose key k is "old". It returns the response's status and body,
// and whether k has changed.
func sendWithTrailer(t *testing.T, request, body, trailer string, declared bool) (status int, reply string, changed bool) {
	t.Helper()
	s := newFake(t).serve(t, Config{})
	before := header(ask(s, "PUT", "/v1/kv/k", "old"), "ETag")
	head := request + " HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\nTransfer-Encoding: chunked\r\n"
	if declared {
		name, _, _ := strings.Cut(trailer, ":")
		head += "Trailer: " + strings.ToLower(name) + "\r\n"
	}
	c := dial(t, start(t, s))
	resp, reply := exchangeRaw(t, c, bufio.NewReader(c), fmt.Sprintf("%s\r\n%x\r\n%s\r\n0\r\n%s\r\n\r\n", head, len(body), body, trailer))
	return resp.StatusCode, reply, header(ask(s, "HEAD", "/v1/kv/k", ""), "ETag") != before
}

func TestDigestInATrailerIsVerified(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ request, body string }{
		{"PUT /v1/kv/k", "new"},
		{"PUT /v1/kv/k", strings.Repeat("x", 300_000)},
		{"PUT /v1/kv/?key=k", "new"},
		{"PATCH /v1/kv/k", `{"append":"new"}`},
		{"POST /v1/batch", `[{"op":"put","key":"k","value":"new"}]`},
		{"POST /put", `{"k":"new"}`},
	} {
		for trailer, refusal := range map[string]string{
			md5Of(c.body):                           "",
			"X-Note: harmless":                      "",
			md5Of("other"):                          "does not match the body",
			md5Of(c.body) + "\r\n" + md5Of("other"): "does not match the body",
		} {
			for _, declared := range []bool{true, false} {
				status, reply, changed := sendWithTrailer(t, c.request, c.body, trailer, declared)
				stored := status < 300 && changed
				refused := status == 400 && !changed && strings.Contains(reply, refusal)
				if refusal == "" && !stored || refusal != "" && !refused {
					t.Errorf("%s with %q, declared %t: got %d %.200s, changed %t; want the refusal %q",
						c.request, trailer, declared, status, reply, changed, refusal)
				}
			}
		}
	}
}

func TestRefusedDigestSaysWhereOneIsVerified(t *testing.T) {
	t.Parallel()
	const body = `[{"op":"put","key":"k","value":"new"}]`
	s := newFake(t).serve(t, Config{})
	for line, want := range map[string]string{
		md5Of(body):                      "send it as a trailer",
		"Content-Digest: sha-256=:YQ==:": "as a header on PUT of /v1/kv/, and as a trailer on any write with a body",
	} {
		for _, target := range []string{"/v1/batch", "/v1/txn", "/v1/bulk"} {
			wantResponse(t, ask(s, "POST", target, body, line), 400, want)
		}
		wantResponse(t, ask(s, "PATCH", "/v1/kv/k", body, line), 400, want)
	}
}

func TestBulkLoadReportsItsTrailerDigest(t *testing.T) {
	t.Parallel()
	const body = "k new\n"
	for _, c := range []struct {
		trailer        string
		declared, done bool
		want           string
	}{
		{md5Of(body), true, true, ""},
		{md5Of("other"), true, false, "does not match the body"},
		{md5Of("other"), false, false, "was not verified"},
	} {
		_, reply, _ := sendWithTrailer(t, "POST /v1/bulk", body, c.trailer, c.declared)
		if strings.Contains(reply, `"done":true`) != c.done || !strings.Contains(reply, c.want) || c.want == "" && strings.Contains(reply, "MD5") {
			t.Errorf("%s, declared %t: got %s", c.trailer, c.declared, reply)
		}
	}
}
