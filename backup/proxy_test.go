package backup

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// A proxy such as nginx can end a response cleanly although the node died halfway through it.
func TestExportTruncatedByProxyFailsTheBackup(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	put(t, db, "a", "1")
	put(t, db, "b", "2")
	status, err := db.Cluster(t.Context())
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: status.Members[0].HTTP})
	proxy.ModifyResponse = func(resp *http.Response) error {
		if resp.Request.URL.Path != "/v1/export" {
			return nil
		}
		defer resp.Body.Close()
		first, err := bufio.NewReader(resp.Body).ReadString('\n')
		resp.Body, resp.Trailer = io.NopCloser(strings.NewReader(first)), nil
		resp.Header.Del("Content-Length")
		return err
	}
	srv := httptest.NewServer(proxy)
	defer srv.Close()
	proxied, err := client.New(srv.URL)
	must(t, err)
	defer proxied.Close()
	if _, err := Save(t.Context(), proxied, at, false); err == nil || !strings.Contains(err.Error(), "truncated") {
		t.Errorf("got %v, want a truncated export", err)
	}
	if left, err := at.List(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("the failed backup left %v: %v", left, err)
	}
}

func TestPurgedTombstonesForceAFullBackup(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	put(t, db, "a", "1")
	backUp(t, db, at, true)
	status, err := db.Cluster(t.Context())
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: status.Members[0].HTTP})
	var purged atomic.Bool
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !r.URL.Query().Has("since"):
		case purged.Swap(true):
			r.URL.RawQuery = "since=2001-01-01T00:00:00Z"
		default: // the stream ends without its marker
			w.Header().Set("ThunderDB-Began", time.Now().Format(time.RFC3339))
			w.Header().Set("ThunderDB-End-Marker", "true")
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer srv.Close()
	proxied, err := client.New(srv.URL)
	must(t, err)
	defer proxied.Close()
	for _, when := range []string{"during", "before"} {
		if b, err := Save(t.Context(), proxied, at, false); err != nil || b.After != "" || !strings.Contains(b.Fallback, "tombstones") {
			t.Errorf("purged %s the export: %+v, %v", when, b, err)
		}
	}
}
