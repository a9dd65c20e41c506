package client_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func TestRoutingSendsNoTokenToAnUnrelatedService(t *testing.T) {
	t.Parallel()
	var probes, ringLoads atomic.Int64
	unrelated := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		probes.Add(1)
		if r.URL.Path != "/livez" || r.Header.Get("Authorization") != "" {
			t.Errorf("got %s with the authorization %q, want only an anonymous probe", r.URL, r.Header.Get("Authorization"))
		}
	}))
	t.Cleanup(unrelated.Close)
	node := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/ring" {
			return
		}
		ringLoads.Add(1)
		json.NewEncoder(w).Encode(client.Ring{
			Cluster: "cluster", Partitions: 1, Replicas: 1, Members: []client.RingMember{{Name: "n1", HTTP: unrelated.URL}}, Table: [][]int{{0}},
		})
	})
	c := newClient(t, client.Options{RouteToOwner: true, Token: "secret"}, node)
	// Loads do not overlap, so the second one shows that the routes of the first are in effect.
	for ringLoads.Load() < 2 {
		c.Get(t.Context(), "k")
		time.Sleep(10 * time.Millisecond)
	}
	c.Get(t.Context(), "k")
	if probes.Load() == 0 {
		t.Error("the advertised address was not probed")
	}
}
