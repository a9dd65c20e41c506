package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestKeySearchFindsAMissingKeyWithFewRequests(t *testing.T) {
	t.Parallel()
	const missing = 700
	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	var keys []client.KeyName
	var pairs strings.Builder
	for i := range maxPreviewed {
		keys = append(keys, client.KeyName{Key: fmt.Sprint("k", i)})
		if i != missing {
			fmt.Fprintln(&pairs, keys[i].Key, "v")
		}
	}
	if _, err := node.db.Import(t.Context(), client.Text, strings.NewReader(pairs.String()), func(client.BulkLine) {}); err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(node.addr, "http://")})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/command" {
			requests.Add(1)
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	search := keySearch{client: connect(t, proxy.URL)}
	err := search.run(t.Context(), keys)
	want := slices.Repeat([]bool{true}, len(keys))
	want[missing] = false
	if err != nil || !slices.Equal(search.exists, want) || requests.Load() > 11 {
		t.Errorf("%d requests found key %d of %d missing, %v", requests.Load(), slices.Index(search.exists, false), len(search.exists), err)
	}
}
