package client

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestRoutingSendsNoTokenToAnUnrelatedService(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	stranger := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if requests.Add(1); r.Header.Get("Authorization") != "" {
			t.Errorf("%s came with the token", r.URL)
		}
	}))
	defer stranger.Close()
	c, err := Options{RouteToOwner: true, Token: "secret"}.New()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if n := c.router.verify(t.Context(), "cluster", RingMember{Name: "n1", HTTP: stranger.URL}); n != nil || requests.Load() == 0 {
		t.Errorf("verified %v after %d requests", n, requests.Load())
	}
}
