package httpapi

import (
	"context"
	"net/http"
	"testing"

	"github.com/thunderdb/thunderdb/node"
)

// Recover shares the hook of Forget, with an empty name.
func (f *fake) Recover(_ context.Context, force bool) error { return f.forget("", force) }

func TestRecoverRouteValidatesAndForwardsForce(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.forget = func(_ string, force bool) error {
		if force {
			return node.ErrBusy
		}
		return nil
	}
	s := f.serve(t, Config{})
	for query, want := range map[string]int{"": 204, "?force=true": 409, "?force=maybe": 400} {
		if w := ask(s, http.MethodPost, "/v1/cluster/recover"+query, ""); w.Code != want {
			t.Errorf("%q: status %d, want %d", query, w.Code, want)
		}
	}
}
