package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
)

func TestLegacyGetReturnsTheJSONThatWasPut(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	for _, value := range []string{
		`"text"`, `""`, `0`, `false`, `null`, `true`, `1.50`, `12345678901234567890`, `1e400`, `-0`, `[]`, `{}`,
		`{"a":[1,{"b":"c"}]}`, `"\"\\\u0000\n😀"`, `"0"`, `"null"`, `"{\"a\":1}"`, `"<&>"`,
	} {
		if w := ask(s, "POST", "/put", `{"k\"1": `+value+`}`); w.Code != http.StatusOK || w.Body.Len() > 0 {
			t.Fatalf("POST /put of %s: got %d %s, want 200 without a body", value, w.Code, w.Body)
		}
		w := ask(s, "GET", "/get/k%221", "")
		if w.Code != http.StatusOK || header(w, "Content-Type") != "application/json" {
			t.Errorf("GET /get of %s: got %d %s, want 200 as application/json", value, w.Code, w.Body)
		}
		if got, want := w.Body.String(), `{"k\"1": `+value+"}\n"; got != want && !sameText(got, want) {
			t.Errorf("GET /get: got %swant %s", got, want)
		}
		want := jsonType
		if value[0] == '"' {
			want = service.TextType
		}
		if e := f.Entries[`k"1`]; e.ContentType != want {
			t.Errorf("POST /put stored %s as %s, want %s", value, e.ContentType, want)
		}
	}
}

// sameText reports whether two JSON objects have the same string under the test's key, however it is escaped.
func sameText(a, b string) bool {
	var x, y map[string]string
	return json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && x[`k"1`] == y[`k"1`]
}

func TestLegacyRoutesServeValidRequestsAndExplainRefusals(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		method, target, body string
		status               int
		want                 string
	}{
		"get":                 {"GET", "/get/a/b", "", 200, `{"a/b": "1"}` + "\n"},
		"get other JSON":      {"GET", "/get/json", "", 200, `{"json": {"a": 1}}` + "\n"},
		"get what is no JSON": {"GET", "/get/nojson", "", 200, `{"nojson": "{"}` + "\n"},
		"get absent":          {"GET", "/get/none", "", 404, "not_found"},
		"get bytes":           {"GET", "/get/bytes", "", 406, "/v1/kv"},
		"get key of bytes":    {"GET", "/get/%FF", "", 406, "/v1/kv"},
		"put nothing":         {"POST", "/put", `{}`, 400, "0 pairs"},
		"put two":             {"POST", "/put", `{"a":1,"b":2}`, 400, "2 pairs"},
		"put one name twice":  {"POST", "/put", `{"a":1,"a":1}`, 400, "2 pairs"},
		"put a list":          {"POST", "/put", `[]`, 400, "JSON object"},
		"put half":            {"POST", "/put", `{"a":1`, 400, "does not end"},
		"put more":            {"POST", "/put", `{"a":1} {}`, 400, "unexpected data after"},
		"put bad JSON":        {"POST", "/put", `{"a":tru}`, 400, `"detail":"nothing was stored: pair 0: value: `},
		"put half a pair":     {"POST", "/put", `{"a":"\ud83d"}`, 400, "surrogate"},
		"put bytes":           {"POST", "/put", "{\"a\":\"\xff\"}", 400, "UTF-8"},
		"put no key":          {"POST", "/put", `{"":1}`, 400, "nothing was stored: pair 0: the key is empty"},
		"put long key":        {"POST", "/put", `{"` + strings.Repeat("k", 1025) + `":1}`, 400, `"key":"` + strings.Repeat("k", 1025)},
		"put key of any size": {"POST", "/put", `{"` + strings.Repeat("k", 5000) + `":1}`, 400, `SHA-256","instance":"/put","code":"bad_request","node"`},
		"put large":           {"POST", "/put", `{"a":"` + strings.Repeat("x", 101) + `"}`, 413, `"key":"a"`},
		"put too many":        {"POST", "/put", `{"a":1,"b":2,"c":3,"d":4}`, 413, "nothing was stored: the object has more pairs than the limit of 3"},
		"delete":              {"DELETE", "/delete/a/b", "", 200, ""},
		"delete absent":       {"DELETE", "/delete/none", "", 200, ""},
		"batch":               {"POST", "/batch", `{"x":"1","y":2,"x":"3"}`, 200, ""},
		"batch, one refused":  {"POST", "/batch", `{"x":"1","refused":"2","y":"3"}`, 409, `"keys":["refused"]`},
		"ping":                {"GET", "/ping", "", 200, `{"service":"node","status":"OK"}`},
		"batch, one large": {"POST", "/batch", `{"x":"1","y":"` + strings.Repeat("v", 101) + `"}`, 413,
			"nothing was stored: pair 1: the value of 101 bytes is above the limit of 100 bytes\",\"instance\":\"/batch\",\"code\":\"too_large\",\"key\":\"y\""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			s := f.serve(t, Config{Limits: Limits{Value: 100, BatchOps: 3}})
			ask(s, "PUT", "/v1/kv/a/b", "1")
			ask(s, "PUT", "/v1/kv/json", `{"a": 1}`, "Content-Type: application/json; charset=utf-8")
			ask(s, "PUT", "/v1/kv/nojson", `{`, "Content-Type: application/json")
			ask(s, "PUT", "/v1/kv/bytes", "\xff")
			ask(s, "PUT", "/v1/kv/%FF", "1")
			f.do = func(_ context.Context, op *kv.Op) error {
				if string(op.Key) == "refused" {
					return kv.ErrConflict
				}
				return nil
			}
			w := ask(s, test.method, test.target, test.body, "Content-Type: text/whatever")
			body := w.Body.String()
			if w.Code != test.status || w.Code != 200 && !strings.Contains(body, test.want) ||
				w.Code == 200 && body != test.want {
				t.Errorf("%s %s: got %d %s, want %d with %q", test.method, test.target, w.Code, body, test.status, test.want)
			}
			if _, deleted := f.Entries["a/b"]; test.method == "DELETE" && test.target == "/delete/a/b" &&
				(!deleted || !f.Entries["a/b"].Deleted) {
				t.Error("DELETE /delete/a/b left no tombstone")
			}
		})
	}
}

func TestSnapshotReturnsAllLiveKeys(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	s := f.serve(t, Config{})
	c := dial(t, start(t, s))
	in := bufio.NewReader(c)
	get := func(query string) string {
		resp, body := exchangeRaw(t, c, in, "GET /snapshot"+query+" HTTP/1.1\r\nHost: n\r\n\r\n")
		if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != "application/json" {
			t.Errorf("GET /snapshot%s: got %d %v, want 200 as application/json", query, resp.StatusCode, resp.Header)
		}
		return body
	}
	if body := get(""); body != "{}\n" {
		t.Errorf("GET /snapshot of an empty store: got %s, want {}", body)
	}
	ask(s, "POST", "/batch", `{"a":"1","b":{"x":[null]},"c":0}`)
	ask(s, "PUT", "/v1/kv/gone", "\xff")
	ask(s, "DELETE", "/v1/kv/gone", "")
	for _, query := range []string{"", "?scope=node", "?scope=cluster"} {
		body := get(query)
		const want = `{"a": "1",
"b": {"x":[null]},
"c": 0}
`
		if body != want {
			t.Errorf("GET /snapshot%s: got %s, want %s", query, body, want)
		}
	}
}

func TestSnapshotFailsOnAnythingButText(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ path, value, named string }{
		{"%FF", "1", `"key_b64":"/w=="`},
		{"icon", "\x00\xff", `"key":"icon"`},
		{"user?type=hash", `[["name","ada"]]`, `"key":"user"`},
		{"jobs?type=list", `["a"]`, `"key":"jobs"`},
	} {
		t.Run(c.path, func(t *testing.T) {
			t.Parallel()
			wantSnapshotToFail(t, c.path, c.value, c.named)
		})
	}
}

func wantSnapshotToFail(t *testing.T, path, value, named string) {
	f := newFake(t)
	s := f.serve(t, Config{})
	addr := start(t, s)
	ask(s, "PUT", "/v1/kv/"+path, value)
	namesCause := func(text string) bool {
		return strings.Contains(text, named) && strings.Contains(text, "/v1/export")
	}
	targets := []string{"/snapshot", "/snapshot?scope=cluster"}
	for _, target := range targets {
		if w := ask(s, "GET", target, ""); w.Code != http.StatusNotAcceptable || !namesCause(w.Body.String()) {
			t.Errorf("GET %s: got %d %s, want a 406 that names the key", target, w.Code, w.Body)
		}
	}

	first := "a"
	for f.Ring().Partition([]byte(first)) != 0 {
		first += "a"
	}
	ask(s, "PUT", "/v1/kv/"+first, strings.Repeat("x", 2*streamBuffer)) // Now the response starts before that key.
	for _, target := range targets {
		c := dial(t, addr)
		fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: n\r\n\r\n", target)
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		end := string(body[max(0, len(body)-500):])
		if err == nil || json.Valid(body) || !namesCause(end) {
			t.Errorf("GET %s: got %v after %s, want an aborted response that is no JSON and names the key", target, err, end)
		}
	}
}

// Otherwise one such value would keep clients from parsing all the others.
func TestSnapshotReturnsTooDeeplyNestedJSONAsAString(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	deep := func(levels int) string { return strings.Repeat(`[`, levels) + `"[\"["` + strings.Repeat(`]`, levels) }
	ask(s, "POST", "/batch", `{"a":`+deep(maxNesting)+`,"b":1}`)
	ask(s, "PUT", "/v1/kv/c", deep(10_000), "Content-Type: application/json")
	var all map[string]any
	if err := json.Unmarshal(ask(s, "GET", "/snapshot", "").Body.Bytes(), &all); err != nil {
		t.Fatal(err)
	}
	if _, isArray := all["a"].([]any); !isArray || all["c"] != deep(10_000) {
		t.Errorf("GET /snapshot = %v, want a as an array and c as a string", all)
	}
}
