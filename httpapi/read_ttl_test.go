package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestReadOfAKeyRefusesTheTTLParameterButIgnoresTheHeader(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k", "v")
	for _, method := range []string{"GET", "HEAD"} {
		for _, target := range []string{"/v1/kv/k?ttl=1h", "/v1/kv/missing?ttl=60", "/v1/kv/k?r=1&TTL=1h", "/v1/kv/k?ttl=", "/v1/kv/?key=k&ttl=1h", "/get/k?ttl=1h"} {
			w := ask(s, method, target, "")
			if w.Code != http.StatusBadRequest || method == "GET" && !strings.Contains(w.Body.String(), "GETEX") {
				t.Errorf("%s %s: got %d %s, want a 400 that names GETEX", method, target, w.Code, w.Body)
			}
		}
		// Gateways sign URLs with expires.
		for _, target := range []string{"/v1/kv/k", "/get/k", "/v1/kv/k?expires=1900000000&throttle=1"} {
			if w := ask(s, method, target, "", "ThunderDB-TTL: 1h"); w.Code != http.StatusOK || header(w, headerExpires) != "" {
				t.Errorf("%s %s with the header: got %d %v, want 200 without an expiry", method, target, w.Code, w.Header())
			}
		}
	}
}

func TestBatchRefusesATTLOnAGetOrDelete(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k", "v")
	for op, want := range map[string]string{
		`{"op":"get","key":"k","ttl":"1h"}`:  "GETEX",
		`{"op":"get","key":"k","ttl":60}`:    "GETEX",
		`{"op":"delete","key":"k","ttl":60}`: "EXPIRE",
	} {
		w := ask(s, "POST", "/v1/batch", `[{"op":"put","key":"k","value":"new"},`+op+`]`)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %s, want a 400 that names %s", op, w.Code, w.Body, want)
		}
	}
	if w := ask(s, "POST", "/v1/batch", `[{"op":"get","key":"k"}]`); !strings.Contains(w.Body.String(), `"value":"v"`) {
		t.Errorf("after the refused batches: got %d %s, want the first value", w.Code, w.Body)
	}
}
