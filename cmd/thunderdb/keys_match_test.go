package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestKeysSendsThePattern(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/keys" && r.URL.Query().Get("match") != "*b" {
			t.Errorf("the request %s lacks the pattern", r.URL)
		}
		w.Write([]byte(`{"keys":[{"key":"b","value":"2"}],"complete":true,"sorted":true,"values":true}`))
	}))
	defer node.Close()
	for flag, want := range map[string]string{"--sort": "b\n", "--limit=1": "b\n", "--values": "b\t2\n"} {
		var out, errs strings.Builder
		code := run(t.Context(), []string{"keys", "--match", "*b", flag, "--addr", node.URL}, nil, &out, &errs)
		if out.String() != want || code != 0 {
			t.Errorf("with %s: got %q, %q and exit code %d, want %q", flag, &out, &errs, code, want)
		}
	}
}
