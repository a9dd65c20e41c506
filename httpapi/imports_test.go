package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestAFinishedImportReplacesTheRecordOfItsSource(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	const latest = `{"source":"old:6379","finished":"2030-01-02T00:00:00Z"}`
	for _, c := range []struct {
		body string
		code int
	}{
		{`{"source":"old:6379","ids":["a"],"finished":"2030-01-01T00:00:00Z"}`, http.StatusNoContent},
		{latest, http.StatusNoContent},
		{`{"source":"old:6379"}`, http.StatusBadRequest},
		{`{"source":"a:1","source":"b:1","finished":"2030-01-02T00:00:00Z"}`, http.StatusBadRequest},
		{latest + "]", http.StatusBadRequest},
		{`[`, http.StatusBadRequest},
		{strings.Repeat(" ", maxImportRecord) + latest, http.StatusRequestEntityTooLarge},
	} {
		if w := ask(s, http.MethodPost, "/v1/imports", c.body, "Content-Type: application/json"); w.Code != c.code {
			t.Errorf("%.80s: got %d %s, want %d", c.body, w.Code, w.Body, c.code)
		}
	}
	if got := ask(s, http.MethodGet, "/v1/imports", "").Body.String(); strings.TrimSpace(got) != "["+latest+"]" {
		t.Errorf("GET /v1/imports: got %s, want [%s]", got, latest)
	}
}
