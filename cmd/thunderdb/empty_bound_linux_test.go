package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestEmptyBoundNeedsConfirmationOnATerminal(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flags, answer string
		sent          bool
	}{
		{"--end=", "no", false},
		{"--prefix=", "", false},
		{"--end=", "delete", true},
		{"--end= --yes", "no", true},
		{"--end= --dry-run", "no", true},
		{"--end=b", "no", true},
	} {
		var sent atomic.Bool
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			sent.Store(true)
			io.WriteString(w, `{"complete":true}`)
		}))
		defer node.Close()
		tty, control := openPTY(t)
		defer tty.Close()
		defer control.Close()
		control.WriteString(c.answer + "\n")
		code := run(t.Context(), strings.Fields("delete --start a --addr "+node.URL+" "+c.flags), tty, io.Discard, io.Discard)
		if sent.Load() != c.sent || (code == exitDone) != c.sent {
			t.Errorf("%s, answer %q: request sent %t, exit code %d", c.flags, c.answer, sent.Load(), code)
		}
	}
}
