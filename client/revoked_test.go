package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func clientWithToken(t *testing.T, serve http.HandlerFunc) *Client {
	t.Helper()
	node := httptest.NewServer(serve)
	t.Cleanup(node.Close)
	c, err := Options{Token: "token"}.New(node.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestRevokedImportReturnsTheCauseAndTheFinalCounts(t *testing.T) {
	t.Parallel()
	var imports atomic.Int32
	c := clientWithToken(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ThunderDB-Node", "n1")
		if r.URL.Path != "/v1/bulk" {
			return
		}
		imports.Add(1)
		io.Copy(io.Discard, r.Body)
		io.WriteString(w, `{"read":3,"stored":2,"failed":0}`+"\n"+
			`{"error":"import aborted: revoked","problem":{"status":401,"code":"unauthorized","title":"not authorized","detail":"revoked"}}`+"\n")
	})
	totals, err := c.Import(t.Context(), Text, strings.NewReader("a 1\nb 2\nc 3\n"), nil)
	if !errors.Is(err, ErrUnauthorized) || err.Error() != "import: not authorized: revoked" {
		t.Errorf("got the error %v, want only the node's reason", err)
	}
	if totals.Stored != 2 || totals.Done || imports.Load() != 1 {
		t.Errorf("got %+v after %d requests, want 2 stored by one", totals, imports.Load())
	}
}

func TestCutExportNamesARevocationOnlyIfThereWasOne(t *testing.T) {
	t.Parallel()
	for identity, want := range map[string]error{
		"":                                    ErrUnauthorized,
		`{"client":"app","rights":["write"]}`: ErrForbidden,
		`{"client":"app","rights":["read"],"prefix":"a/b"}`: ErrForbidden,
		`{"client":"app","rights":["read"],"prefix":"a"}`:   io.ErrUnexpectedEOF,
	} {
		c := clientWithToken(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/v1/export":
				w.Header().Set(headerEndMarker, "true")
				io.WriteString(w, `{"key":"a/1","value":"x"}`+"\n")
			case identity == "":
				w.WriteHeader(http.StatusUnauthorized)
			default:
				io.WriteString(w, identity)
			}
		})
		if err := c.ExportTo(t.Context(), "a/", io.Discard); !errors.Is(err, want) {
			t.Errorf("with the identity %q: got %v, want %v", identity, err, want)
		}
	}
}
