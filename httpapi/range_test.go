package httpapi

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
)

func TestRangeDeletionChecksParametersAndPermissions(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	limited := &auth.Grant{Permissions: auth.Read | auth.Write, Prefix: []byte("a/")}
	for query, want := range map[string]error{
		"prefix=a/b": nil, "start=a/1&end=a0": nil, "prefix=a/&start=0": nil,
		"match=a/*x": nil, "prefix=a/&match=*": nil, "match=a*": client.ErrForbidden, "prefix=a/&db=16": client.ErrBadRequest,
		"prefix=a": client.ErrForbidden, "start=a/1": client.ErrForbidden, "end=a/1": client.ErrForbidden,
		"prefix=a/&dryrun=true": client.ErrBadRequest,
		"prefix=a/&dry_run":     client.ErrBadRequest, "start=a/2&end=a/1": client.ErrBadRequest,
	} {
		if _, _, err := s.parseDeletion(&url.URL{RawQuery: query}, limited); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", query, err, want)
		}
	}
	if _, _, err := s.parseDeletion(&url.URL{RawQuery: "prefix=a"}, &auth.Grant{Permissions: auth.Write}); !errors.Is(err, client.ErrForbidden) {
		t.Errorf("parseDeletion without the read permission: got %v, want ErrForbidden", err)
	}
	ask(s, "PUT", "/v1/kv/a", "v")
	if w := ask(s, "DELETE", "/v1/keys?prefix=", ""); w.Code != http.StatusBadRequest {
		t.Errorf("DELETE with an empty prefix: got %d, want 400", w.Code)
	}
	for _, step := range [][2]string{{"true", `"count":1`}, {"false", `"count":1`}, {"true", `"count":0`}} {
		if w := ask(s, "DELETE", "/v1/keys?prefix=a&dry_run="+step[0], ""); !strings.Contains(w.Body.String(), step[1]) {
			t.Errorf("dry_run=%s: got %s, want %s", step[0], w.Body, step[1])
		}
	}
}

func TestRangeDeletionRefusesAnEmptySelector(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k", "v")
	for query, name := range map[string]string{
		"start=a&end=": "end", "start=a&end": "end", "start=&end=z": "start", "prefix=&start=a": "prefix", "prefix=&match=*": "prefix",
		"prefix=k&match=": "match", "start=a&end=&dry_run=true": "end", "prefix=": "prefix",
	} {
		w := ask(s, "DELETE", "/v1/keys?"+query, "")
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), name+" is empty") || !strings.Contains(w.Body.String(), "start=%00") {
			t.Errorf("%s: got %d %s, want a 400 that names %s and says how to delete all keys", query, w.Code, w.Body, name)
		}
	}
	// The console sends an empty cursor.
	if w := ask(s, "DELETE", "/v1/keys?start=%00&cursor=", ""); !strings.Contains(w.Body.String(), `"count":1`) {
		t.Errorf("start=%%00: got %d %s, want the key deleted only now", w.Code, w.Body)
	}
}

func TestRangeDeletionRefusesABody(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/a", "v")
	chunked := func(body string) *httptest.ResponseRecorder {
		r := httptest.NewRequest("DELETE", "http://localhost/v1/keys?prefix=a", strings.NewReader(body))
		r.ContentLength = -1
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return w
	}
	for _, body := range []string{"dry_run=true", `{"end":"a"}`} {
		for _, w := range []*httptest.ResponseRecorder{ask(s, "DELETE", "/v1/keys?prefix=a", body), chunked(body)} {
			if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "in the URL") {
				t.Errorf("%s: got %d %s, want a 400 that says where parameters belong", body, w.Code, w.Body)
			}
		}
	}
	if w := chunked(""); !strings.Contains(w.Body.String(), `"count":1`) {
		t.Errorf("an empty chunked body: got %d %s, want the key deleted only now", w.Code, w.Body)
	}
}

func TestCountAddsUpSeveralPagesInOneRequest(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for i := range 1001 { // A page of the fake has 1000 keys.
		ask(s, "PUT", "/v1/kv/"+strconv.Itoa(i), "v")
	}
	const want = `{"count":1001,"cursor":"","complete":true}`
	if w := ask(s, "GET", "/v1/keys?count=true", ""); strings.TrimSpace(w.Body.String()) != want {
		t.Errorf("got %d %s, want %s", w.Code, w.Body, want)
	}
}
