package httpapi

import (
	"strings"
	"testing"
)

func TestPatchAddsOrAppendsAndChangesNothingIfRefused(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		held, change string
		headers      []string
		status       int
		want, left   string // text in the response, and the key's value afterwards
	}{
		"first":          {"", `{"add":1}`, nil, 200, "1", "1"},
		"sum":            {"41", `{"add":1}`, nil, 200, "42", "42"},
		"less":           {"41", ` {"add": -42}` + "\n", nil, 200, "-1", "-1"},
		"text":           {"4", `{"append":"\u00e4"}`, nil, 204, "", "4ä"},
		"bytes":          {"4", `{"append_b64":"AP8="}`, nil, 204, "", "4\x00\xff"},
		"of that one":    {"4", `{"add":1}`, []string{`If-Match: "0190000000010000-0000000000000007"`}, 200, "5", "5"},
		"of another":     {"4", `{"add":1}`, []string{`If-Match: "x"`}, 412, "precondition_failed", "4"},
		"no number held": {"four", `{"add":1}`, nil, 409, `"detail":"the value is not a 64-bit integer"`, "four"},
		"a fraction":     {"4", `{"add":0.5}`, nil, 400, "want one JSON operation", "4"},
		"too large":      {"4", `{"add":9223372036854775808}`, nil, 400, "want one JSON operation", "4"},
		"two":            {"4", `{"add":1,"append":"1"}`, nil, 400, "want one JSON operation", "4"},
		"none":           {"4", `{}`, nil, 400, "want one JSON operation", "4"},
		"unknown":        {"4", `{"add":1,"ttl":"1s"}`, nil, 400, "want one JSON operation", "4"},
		"more":           {"4", `{"add":1}{"add":1}`, nil, 400, "want one JSON operation", "4"},
		"a brace after":  {"4", `{"add":1}}{"add":5}`, nil, 400, "want one JSON operation", "4"},
		"junk after":     {"4", `{"add":1}]junk`, nil, 400, "want one JSON operation", "4"},
		"repeated":       {"4", `{"add":1,"ADD":100}`, nil, 400, "want one JSON operation", "4"},
		"the same twice": {"4", `{"add":1,"add":1}`, nil, 400, "want one JSON operation", "4"},
		"withdrawn":      {"4", `{"add":1,"add":null,"append":"1"}`, nil, 400, "want one JSON operation", "4"},
		"no JSON":        {"4", `add=1`, nil, 400, "want one JSON operation", "4"},
		"no text":        {"4", "{\"append\":\"\xff\"}", nil, 400, "not UTF-8", "4"},
		"in part":        {"4", `{"add":1}`, []string{"Content-Range: bytes 0-0/2"}, 400, "whole value", "4"},
		"body too large": {"4", `{"append":"` + strings.Repeat("4", 100) + `"}`, nil, 413, "limit of 100 bytes", "4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newFake(t).serve(t, Config{Limits: Limits{Value: 100}})
			if test.held != "" {
				ask(s, "PUT", "/v1/kv/k", test.held)
			}
			// curl -d sends this content type.
			headers := append([]string{"Content-Type: application/x-www-form-urlencoded"}, test.headers...)
			w := ask(s, "PATCH", "/v1/kv/k", test.change, headers...)
			if w.Code != test.status || w.Code < 300 && w.Body.String() != test.want || !strings.Contains(w.Body.String(), test.want) {
				t.Errorf("PATCH %s: got %d %s, want %d with %q", test.change, w.Code, w.Body, test.status, test.want)
			}
			got := ask(s, "GET", "/v1/kv/k", "")
			if got.Body.String() != test.left || w.Code < 300 && header(w, "ETag") != header(got, "ETag") {
				t.Errorf("GET after PATCH: got ETag %s and %q, want %q and, if the PATCH succeeded, its ETag",
					header(got, "ETag"), got.Body, test.left)
			}
		})
	}
}

func TestPatchKeepsTheExpiryUnlessItSetsATTL(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k?ttl=1h", "1")
	before := header(ask(s, "GET", "/v1/kv/k", ""), "ThunderDB-Expires")
	if w := ask(s, "PATCH", "/v1/kv/k", `{"add":1}`); header(w, "ThunderDB-Expires") != before || before == "" {
		t.Errorf("PATCH without a TTL: the expiry was %q and is %q, want it set and unchanged", before, header(w, "ThunderDB-Expires"))
	}
	if w := ask(s, "PATCH", "/v1/kv/k", `{"add":1}`, "ThunderDB-TTL: 2h"); header(w, "ThunderDB-Expires") <= before {
		t.Errorf("PATCH with a longer TTL: the expiry was %q and is %q, want a later one", before, header(w, "ThunderDB-Expires"))
	}
}

func TestPatchReturnsTheValueOnlyWithReadPermission(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "counter write", "both read write")})
	for who, want := range map[string]int{"counter": 204, "both": 200} {
		w := ask(s, "PATCH", "/v1/kv/"+who, `{"add":1}`, as(who))
		if w.Code != want || (w.Body.Len() > 0) != (want == 200) {
			t.Errorf("PATCH as %s: got %d %q, want %d, and a body only with 200", who, w.Code, w.Body, want)
		}
	}
}

func TestPatchAcceptsNullForTheOtherOperations(t *testing.T) {
	t.Parallel()
	change, err := readChange([]byte(`{"Add":1,"append":null,"append_b64":null}`))
	if err != nil || change.Func != funcAdd {
		t.Errorf("got %v, %v; want an addition", change, err)
	}
}
