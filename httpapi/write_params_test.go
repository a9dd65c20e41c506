package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
)

// dataWrites are requests that change the key k.
var dataWrites = map[string]string{
	"PUT /v1/kv/k":     "new",
	"PATCH /v1/kv/k":   `{"append":"new"}`,
	"DELETE /v1/kv/k":  "",
	"POST /v1/batch":   `[{"op":"put","key":"k","value":"new"}]`,
	"POST /v1/bulk":    "k new\n",
	"POST /put":        `{"k":"new"}`,
	"POST /batch":      `{"k":"new"}`,
	"DELETE /delete/k": "",
}

// writeWithQuery sends a request to a server where k is "old". It returns the status, the problem's
// detail, and whether k has changed.
func writeWithQuery(t *testing.T, request, query string) (status int, detail string, changed bool) {
	t.Helper()
	f := newFake(t)
	f.leave = func() error { return nil }
	f.forget = func(string, bool) error { return nil }
	f.copies = func(int) error { return nil }
	s := f.serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k", "old")
	method, path, _ := strings.Cut(request, " ")
	w := ask(s, method, path+"?"+query, dataWrites[request], "Content-Type: text/plain")
	var problem struct{ Detail string }
	_ = json.Unmarshal(w.Body.Bytes(), &problem)
	return w.Code, problem.Detail, ask(s, "GET", "/v1/kv/k", "").Body.String() != "old"
}

func TestEveryWriteRouteRefusesForeignParameters(t *testing.T) {
	t.Parallel()
	for _, rt := range newFake(t).serve(t, Config{}).routes {
		for method := range rt.methods {
			if method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions {
				continue
			}
			request := method + " " + strings.NewReplacer("{key}", "k", "{name}", "n2", "{n}", "2").Replace(rt.path)
			for query, advice := range map[string]string{
				"cas=0": "If-Match", "acquire=s1": "If-None-Match", "prevExist=false": "If-None-Match", "PREV-VALUE=old": "/v1/txn",
				"recurse": "prefix", "dc=east": "cluster", "lease=7": "ttl", "TTL=5": "ttl", "tll=5": "ttl", "database=3": "db",
			} {
				status, detail, changed := writeWithQuery(t, request, query)
				name, _, _ := strings.Cut(query, "=")
				if status != http.StatusBadRequest || changed || !strings.Contains(detail, name) || !strings.Contains(detail, advice) {
					t.Errorf("%s?%s: %d %q, changed %t; want 400 that names %s", request, query, status, detail, changed, advice)
				}
			}
		}
	}
}

func TestWritesRefuseMisspelledAndMisplacedParameters(t *testing.T) {
	t.Parallel()
	for target, advice := range map[string]string{
		"PUT /v1/kv/k?W=3":                       `"w"`,
		"PUT /v1/kv/k?consistency=most":          "one, quorum or all",
		"PUT /v1/kv/k?consistancy=all":           `"consistency"`,
		"PUT /v1/kv/k?quorum=3":                  "consistency",
		"POST /v1/txn?consistency=one":           "always use a quorum",
		"POST /v1/bulk?limit=1":                  "many keys",
		"PUT /v1/kv/k?bd=3":                      `"db"`,
		"PUT /v1/kv/k?tpye=hash":                 `"type"`,
		"PUT /v1/kv/k?key=other":                 "path",
		"PUT /v1/kv/k?flags=42":                  "Content-Type",
		"PUT /v1/kv/k?type=hash&type=set":        "twice",
		"PATCH /v1/kv/k?type=hash":               "PUT",
		"DELETE /v1/kv/k?dry_run=true":           "DELETE /v1/keys",
		"DELETE /v1/kv/k?dry_run":                "DELETE /v1/keys",
		"DELETE /v1/kv/k?dry-rnu=1":              "DELETE /v1/keys",
		"DELETE /v1/kv/k?prefix=k":               "/v1/keys",
		"DELETE /v1/keys?prefix=k&dryRun=true":   `"dry_run"`,
		"POST /v1/bulk?dry_run=true":             "/v1/bulk/check",
		"POST /v1/bulk?half-duplex=true":         `"half_duplex"`,
		"POST /v1/bulk?versions=0&versions=1":    "twice",
		"POST /v1/cluster/leave?force=true":      "/v1/cluster/forget",
		"POST /v1/cluster/forget/n2?froce=true":  `"force"`,
		"POST /v1/cluster/replicas/2?dry_run=on": "GET /v1/cluster/replicas",
	} {
		request, query, _ := strings.Cut(target, "?")
		status, detail, changed := writeWithQuery(t, request, query)
		if status != http.StatusBadRequest || changed || !strings.Contains(detail, advice) {
			t.Errorf("%s: %d %q, changed %t; want 400 that names %s", target, status, detail, changed, advice)
		}
	}
}

func TestWritesIgnoreHarmlessParameters(t *testing.T) {
	t.Parallel()
	const query = "trace_id=1&_=2&_r=3&cb=4&t=5&v=6&id=7&env=prod&batch=8&port=9&source=app&db=0&dry_run=false&flags=0&r=1&w=1"
	for request := range dataWrites {
		if status, detail, changed := writeWithQuery(t, request, query); status >= 300 || !changed {
			t.Errorf("%s: got %d %q, changed %t; want a successful write", request, status, detail, changed)
		}
	}
}

func TestWritesIgnoreOptionsThatCannotChangeTheirEffect(t *testing.T) {
	t.Parallel()
	for request := range dataWrites {
		queries := "consistency=quorum consistency=QUORUM consistency=strong consistency= consistent quorum=true stale serializable=true raw " +
			"noValueOnSuccess=true sorted=true wait=5s nx=false recurse=false prefix= expires=0 verbatim=true"
		if strings.HasSuffix(request, "/k") {
			queries += " force=true limit=10"
		}
		for query := range strings.FieldsSeq(queries) {
			if status, detail, changed := writeWithQuery(t, request, query); status >= 300 || !changed {
				t.Errorf("%s?%s: got %d %q, changed %t; want a successful write", request, query, status, detail, changed)
			}
		}
	}
}

func TestWritesRefuseAnEmptyDatabase(t *testing.T) {
	t.Parallel()
	for _, request := range []string{
		"PUT /v1/kv/k", "PATCH /v1/kv/k", "DELETE /v1/kv/k", "POST /v1/bulk", "POST /v1/bulk/check", "POST /v1/txn", "POST /v1/command",
	} {
		status, detail, changed := writeWithQuery(t, request, "db=")
		if status != http.StatusBadRequest || changed || !strings.HasPrefix(detail, `db ""`) {
			t.Errorf("%s?db=: %d %q, changed %t; want 400 that names db", request, status, detail, changed)
		}
	}
}
