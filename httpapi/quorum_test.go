package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

func TestRefusesImportsAndWatchesWithoutAQuorum(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.reaches = node.ErrNotReady
	members := []ring.Member{{Name: "n1", Weight: 1}, {Name: "n2", Weight: 1}, {Name: "n3", Weight: 1}}
	var err error
	if f.ring, err = ring.New(ring.Record{Version: 1, Cluster: "c1", Partitions: 8, Replicas: 3, Members: members}); err != nil {
		t.Fatal(err)
	}
	s := f.serve(t, Config{})
	for target, want := range map[string]int{
		"/v1/bulk":                 http.StatusServiceUnavailable,
		"/v1/bulk?w=2":             http.StatusServiceUnavailable,
		"/v1/bulk?consistency=all": http.StatusServiceUnavailable,
		"/v1/bulk?w=1":             http.StatusOK,
		"/v1/bulk/check":           http.StatusOK,
	} {
		w := ask(s, "POST", target, "a 1\n", "Content-Type: text/plain")
		if w.Code != want || strings.Contains(w.Body.String(), `"applied"`) {
			t.Errorf("%s: %d %s, want %d", target, w.Code, w.Body, want)
		}
	}
	if w := ask(s, "GET", "/v1/watch?scan=false", ""); w.Code != http.StatusServiceUnavailable {
		t.Errorf("watch: %d %s", w.Code, w.Body)
	}
}
