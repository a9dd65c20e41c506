package httpapi

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestClientOfAnotherDatabaseNeverFallsBackToZero(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	c, err := client.Options{DB: 3}.New(start(t, s))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	errs := map[string]error{"export": c.ExportTo(t.Context(), "", io.Discard)}
	_, errs["batch"] = c.Batch(t.Context(), []client.BatchOp{client.DeleteOp("k")})
	for name, err := range errs {
		if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), "db applies only") {
			t.Errorf("%s: got %v, want ErrBadRequest with \"db applies only\"", name, err)
		}
	}
	if _, err := c.Import(t.Context(), client.Text, strings.NewReader("k 1\n"), nil); err != nil {
		t.Fatal(err)
	}
	wantResponse(t, ask(s, "GET", "/v1/kv/k?db=3", ""), 200, "1")
	wantResponse(t, ask(s, "GET", "/v1/kv/k", ""), 404, "not_found")
}
