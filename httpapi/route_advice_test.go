package httpapi

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestUnknownRouteOrMethodNamesTheRightRequest(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for _, c := range []struct {
		method, path string
		status       int
		want         string
	}{
		{"GET", "/greeting", 404, "GET /v1/kv/greeting;"},
		{"POST", "/kv/a/b%0A", 404, "PUT /v1/kv/a/b%0A "},
		{"DELETE", "/api/v1/keys/a", 404, "DELETE /v1/kv/a;"},
		{"GET", "/" + strings.Repeat("k", 200), 404, "GET /v1/kv/{key};"},
		{"GET", "/health", 404, "GET /readyz;"},
		{"GET", "/keys/", 404, "GET /v1/keys;"},
		{"POST", "/v1/cluster/forget", 404, "POST /v1/cluster/forget/{name};"},
		{"POST", "/v1/kv/greeting", 405, "PUT /v1/kv/greeting (curl -X PUT)"},
		{"POST", "/v1/keys", 405, "PUT /v1/kv/{key}"},
		{"GET", "/v1/bulk", 405, "POST /v1/bulk;"},
	} {
		w := ask(s, c.method, c.path, "")
		var problem client.Problem
		err := json.Unmarshal(w.Body.Bytes(), &problem)
		if err != nil || w.Code != c.status || !strings.Contains(problem.Detail, c.want) {
			t.Errorf("%s %s: %s, want %d with %q", c.method, c.path, w.Body, c.status, c.want)
		}
	}
}

func TestConsulListingsAreToldTheRequestThatListsTheKeys(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/a&b/mode", "on")
	for _, c := range []struct {
		path    string
		status  int
		listing string
	}{
		{"/v1/kv/a&b/?recurse", 404, "/v1/keys?prefix=a%26b%2F&values=true"},
		{"/v1/kv/a&b?recurse=true&stale", 404, "/v1/keys?prefix=a%26b&values=true"},
		{"/v1/kv/a&b/?keys&separator=/", 404, "/v1/keys?prefix=a%26b%2F&separator=%2F"},
		{"/v1/kv/?keys", 400, "/v1/keys?prefix="},
		{"/v1/kv/a&b/?raw", 404, ""},
	} {
		w := ask(s, "GET", c.path, "")
		var p client.Problem
		if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil {
			t.Fatal(err)
		}
		_, listing, _ := strings.Cut(p.Detail, "use GET ")
		if w.Code != c.status || listing != c.listing || !strings.Contains(w.Body.String(), c.listing) { // Users copy it from curl.
			t.Errorf("GET %s: got %d %q, want %d and the advice %q", c.path, w.Code, p.Detail, c.status, c.listing)
		}
	}
}
