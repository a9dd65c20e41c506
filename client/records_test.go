package client_test

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestRecordsFailsIfALaterNodeIgnoresValues(t *testing.T) {
	t.Parallel()
	pages := map[string]string{
		"":  `{"keys":[{"key":"a","value":"1"}],"cursor":"c","values":true}`,
		"c": `{"keys":[{"key":"b"}],"complete":true}`,
	}
	addr := fakeNode(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, pages[r.URL.Query().Get("cursor")]) })
	var listed string
	var last error
	for r, err := range newClient(t, client.Options{}, addr).Records(t.Context(), client.KeyRange{}, 0) {
		listed += r.RawKey() + string(r.RawValue())
		last = err
	}
	if listed != "a1" || !errors.Is(last, client.ErrUnsupported) {
		t.Errorf("got %q and %v, want a1 and ErrUnsupported", listed, last)
	}
}

func TestChildrenFailsIfTheNodeIgnoresTheSeparator(t *testing.T) {
	t.Parallel()
	addr := fakeNode(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"keys":[{"key":"a/b"}],"complete":true}`)
	})
	var errs []error
	for _, err := range newClient(t, client.Options{}, addr).Children(t.Context(), client.KeyRange{}, "/", 0) {
		errs = append(errs, err)
	}
	if len(errs) != 1 || !errors.Is(errs[0], client.ErrUnsupported) {
		t.Errorf("got the results %v, want only ErrUnsupported", errs)
	}
}
