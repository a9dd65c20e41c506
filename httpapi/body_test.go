package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/budget"
)

func TestABodyOfUnknownLengthTakesMemoryForTheLimitOnlyIfItIsLarge(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ free, size, status int }{
		{8 << 20, 100_000, http.StatusCreated},
		{8 << 20, 3 << 20, http.StatusTooManyRequests},
		{100 << 20, 3 << 20, http.StatusCreated},
	} {
		cfg := Config{Limits: Limits{Value: 16 << 20}, Memory: budget.New(256 << 20)}
		cfg.Memory.TryAcquire(int64(256<<20 - test.free))
		if test.status != http.StatusCreated {
			cfg.Timeouts.Request = time.Millisecond
		}
		r, w := httptest.NewRequest(http.MethodPut, "/v1/kv/k", strings.NewReader(strings.Repeat("v", test.size))), newRecorder()
		r.ContentLength = -1
		serveNode(t, newFake(t), cfg).ServeHTTP(w, r)
		if w.Code != test.status {
			t.Errorf("PUT of %d bytes with %d free: got %d %s, want %d", test.size, test.free, w.Code, w.Body, test.status)
		}
	}
}
