package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/thunderdb/thunderdb/node"
)

func TestProbesAnswerOptionsLikeGet(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.reaches = node.ErrNotReady
	s := f.serve(t, Config{})
	for path, want := range map[string]int{
		"/livez": 200, "/startupz": 200, "/ping": 200, "/readyz": 503, "/readyz?r=1": 200, "/v1/kv/k": 405,
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodOptions, path, nil))
		if w.Code != want {
			t.Errorf("%s: got %d, want %d", path, w.Code, want)
		}
	}
}
