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
	c, err := client.Options{DB: 3}.New(start(t, newFake(t).serve(t, Config{})))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	errs := map[string]error{"export": c.ExportTo(t.Context(), "", io.Discard)}
	_, errs["batch"] = c.Batch(t.Context(), []client.BatchOp{client.DeleteOp("k")})
	_, errs["txn"] = c.Txn(t.Context(), client.Txn{Then: []client.TxnOp{client.TxnDelete("k")}})
	_, errs["import"] = c.Import(t.Context(), client.Text, strings.NewReader("k 1\n"), nil)
	for _, err := range c.Watch(t.Context(), client.WatchOptions{}) {
		errs["watch"] = err
		break
	}
	for name, err := range errs {
		if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), "db applies only") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
