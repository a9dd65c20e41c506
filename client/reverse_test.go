package client_test

import (
	"errors"
	"io"
	"iter"
	"net/http"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func firstError[T any](items iter.Seq2[T, error]) error {
	for _, err := range items {
		return err
	}
	return nil
}

func TestReverseListingFailsAtANodeThatCannotReverse(t *testing.T) {
	t.Parallel()
	ignores := func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"keys":[{"key":"a"},{"key":"b"}],"folders":[],"complete":true,"sorted":true,"values":true}`)
	}
	const want = `ignored the parameter "reverse"`
	c := newClient(t, client.Options{}, fakeNode(t, ignores))
	r := client.KeyRange{Reverse: true}
	for method, err := range map[string]error{
		"SortedKeys": firstError(c.SortedKeys(t.Context(), r, 0)),
		"Children":   firstError(c.Children(t.Context(), r, "/", 0)),
		"Records":    firstError(c.Records(t.Context(), r, 0)),
	} {
		if !errors.Is(err, client.ErrUnsupported) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want ErrUnsupported that says %q", method, err, want)
		}
	}
}

func TestDeleteRangeRefusesReverse(t *testing.T) {
	t.Parallel()
	c := newClient(t, client.Options{}, fakeNode(t, func(http.ResponseWriter, *http.Request) { t.Error("the deletion was sent") }))
	if _, err := c.DeleteRange(t.Context(), client.KeyRange{Prefix: "a", Reverse: true}, false); !errors.Is(err, client.ErrBadRequest) {
		t.Errorf("got %v, want ErrBadRequest", err)
	}
}
