package client_test

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/listfilter"
)

func TestNodeThatUsesOnlyOneSeparatorIsTooOldForSeveral(t *testing.T) {
	t.Parallel()
	c := newClient(t, client.Options{}, fakeNode(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"keys":[{"key":"a:1"}],"folders":[],"complete":true,"sorted":true}`)
	}))
	ctx := listfilter.WithSeparators(t.Context(), []string{":"})
	if page, err := c.ChildPage(ctx, client.KeyRange{}, "/", "", 0); !errors.Is(err, client.ErrUnsupported) {
		t.Errorf("got %v and %v, want ErrUnsupported", page, err)
	}
}
