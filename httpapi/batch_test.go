package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestBatchRefusesAValueOnADelete(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	ask(s, "PUT", "/v1/kv/k", "v")
	for _, member := range []string{`"value":"other"`, `"value_b64":"AA=="`} {
		w := ask(s, "POST", "/v1/batch", `[{"op":"delete","key":"k",`+member+`}]`)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "value does not apply to delete") {
			t.Errorf("%s: got %d %s, want a 400 that names the value", member, w.Code, w.Body)
		}
	}
	if w := ask(s, "GET", "/v1/kv/k", ""); w.Code != http.StatusOK {
		t.Errorf("after the refused batches: got %d, want 200", w.Code)
	}
	// A program may encode all operations from one struct.
	for _, member := range []string{`"value":""`, `"value_b64":""`} {
		w := ask(s, "POST", "/v1/batch", `[{"op":"delete","key":"k",`+member+`}]`)
		if !strings.Contains(w.Body.String(), `"status":204`) {
			t.Errorf("%s: got %d %s, want a deletion", member, w.Code, w.Body)
		}
	}
}
