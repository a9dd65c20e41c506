package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestEveryDescribedParameterRefusesASecondValue(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	placeholders := strings.NewReplacer("{key}", "k", "{name}", "n2", "{n}", "2", "{profile}", "heap")
	checked := 0
	for path, item := range description().Paths.Map() {
		for method, operation := range item.Operations() {
			for _, ref := range slices.Concat(item.Parameters, operation.Parameters) {
				name := ref.Value.Name
				if ref.Value.In != "query" || name == "separator" {
					continue
				}
				checked++
				target := placeholders.Replace(path) + "?" + name + "=1&" + name + "=2"
				if path == "/v1/keys" {
					target += "&prefix=1" // A deletion needs it.
				}
				w := ask(s, method, target, "", "Content-Type: text/plain")
				if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), name+" is given twice") {
					t.Errorf("%s %s: got %d %s, want a 400 that names the parameter", method, target, w.Code, w.Body)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("no parameter was checked")
	}
}

func TestRepeatedParameters(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k", "v")
	for request, want := range map[string]int{
		"GET /v1/keys?prefix=k&prefix=":                      400,
		"GET /v1/keys?prefix=k&pre%66ix=x":                   400,
		"HEAD /v1/keys?prefix=k&prefix=x":                    400,
		"DELETE /v1/keys?prefix=a/&prefix=a/b":               400,
		"GET /v1/kv/?key=k&key=x":                            400,
		"GET /get/k?db=0&db=1":                               400,
		"GET /snapshot?db=0&db=1":                            400,
		"GET /v1/keys?prefix=k&prefix=k":                     200,
		"GET /v1/export?prefix=k&prefix=k":                   200,
		"DELETE /v1/keys?prefix=x&prefix=x":                  200,
		"GET /v1/keys?separator=/&separator=:":               200,
		"GET /v1/kv/k?consistency=strong&consistency=quorum": 200,
		"GET /v1/kv/k?_=1&_=2&prefix=a&prefix=b":             200,
		"GET /v1/keys?key=a&key=b&tag=a&tag=b":               200,
		"PUT /v1/kv/k?tag=a&tag=b&limit=1&limit=2":           204,
		"GET /readyz?r=1&a=b;c":                              200,
	} {
		method, target, _ := strings.Cut(request, " ")
		if w := ask(s, method, target, ""); w.Code != want {
			t.Errorf("%s: got %d %s, want %d", request, w.Code, w.Body, want)
		}
	}
}
