package client_test

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestCountAddsUpItsRequestsUnlessANodeIgnoresTheParameter(t *testing.T) {
	t.Parallel()
	for last, want := range map[string]struct {
		count int64
		err   error
	}{
		`{"count":3,"cursor":"","complete":true}`: {count: 5},
		`{"keys":[{"key":"b"}],"complete":true}`:  {err: client.ErrUnsupported},
	} {
		replies := map[string]string{"": `{"count":2,"cursor":"c","complete":false}`, "c": last}
		addr := fakeNode(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, replies[r.URL.Query().Get("cursor")])
		})
		count, err := newClient(t, client.Options{}, addr).Count(t.Context(), client.KeyRange{})
		if count != want.count || !errors.Is(err, want.err) {
			t.Errorf("%s: got %d and %v, want %+v", last, count, err, want)
		}
	}
}
