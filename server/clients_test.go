package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/httpapi"
)

// The file is read again when it changes. One that is wrong or gone is logged, and what was
// there before stays in force.
func TestClientsAreReadAgain(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "clients")
	token := func(client string) string { return client + strings.Repeat("x", 32) }
	write := func(clients ...string) {
		var text strings.Builder
		for _, client := range clients {
			fmt.Fprintf(&text, "%s sha256:%x metrics\n", client, sha256.Sum256([]byte(token(client))))
		}
		if err := os.WriteFile(name, []byte(text.String()), 0o600); err != nil {
			t.Error(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		write("a")
		f, err := readClients(name, "Config.Tokens")
		if err != nil {
			t.Fatal(err)
		}
		nobody := func(string) bool { return false }
		api, err := httpapi.New(httpapi.Config{Accepts: nobody, Clients: &f.clients}, newOpening("n1", "memory"), hclog.NewNullLogger(), prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex // guards log
		var log bytes.Buffer
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go f.follow(ctx, hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &mu}))
		for _, step := range []struct {
			do    func()
			known string // of a, b and c
			says  string
		}{
			{func() {}, "a", ""},
			{func() { write("b", "c") }, "bc", "[INFO]  reloaded the Config.Tokens file"},
			{func() { write("a", "a") }, "bc", "line 2: an earlier line has the same name"},
			{func() { _ = os.Remove(name) }, "bc", "no such file"},
			{func() { write("a", "c") }, "ac", "[INFO]  reloaded the Config.Tokens file"},
		} {
			mu.Lock()
			log.Reset()
			mu.Unlock()
			step.do()
			time.Sleep(time.Minute)
			synctest.Wait()
			mu.Lock()
			said := log.String()
			mu.Unlock()
			known := ""
			for _, client := range []string{"a", "b", "c"} {
				r := httptest.NewRequest(http.MethodGet, "/ping", nil)
				r.Header.Set("Authorization", "Bearer "+token(client))
				w := httptest.NewRecorder()
				api.ServeHTTP(w, r)
				if w.Code == http.StatusOK {
					known += client
				}
			}
			if known != step.known || !strings.Contains(said, step.says) || strings.Count(said, "\n") > 1 {
				t.Errorf("known are %q, want %q; the log says %q, want %q", known, step.known, said, step.says)
			}
		}
	})
}
