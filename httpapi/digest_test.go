package httpapi

import (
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
		value := string(f.entries["k"].Value)
		if c.stored && (w.Code != 204 || value != c.body) {
			t.Errorf("%s: got %d %s and the value %q, want 204 and %q", name, w.Code, w.Body, value, c.body)
		}
		refused := w.Code == 400 && strings.Contains(w.Body.String(), "does not match the body")
		if !c.stored && (!refused || value != "old") {
			t.Errorf("%s: got %d %s and the value %q, want 400 and the old value", name, w.Code, w.Body, value)
		}
	}
}
