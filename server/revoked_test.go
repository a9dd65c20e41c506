package server

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestRevocationEndsAnImportInTheMiddleOfACollection(t *testing.T) {
	t.Parallel()
	token, file := strings.Repeat("t", 40), filepath.Join(t.TempDir(), "tokens")
	os.WriteFile(file, fmt.Appendf(nil, "feed sha256:%x write\n", sha256.Sum256([]byte(token))), 0o600)
	s := run(t, Config{Token: "0123456789abcdef", Tokens: file})
	remote, _ := client.Options{Token: token}.New(s.HTTPAddr())
	defer remote.Close()
	idle, feed := io.Pipe()
	defer feed.Close()
	records := strings.NewReader(`{"key":"a","value":"1"}` + "\n" + `{"key":"list","type":"list","elements":["x"],"part":1,"more":true}` + "\n")
	var rejected string
	totals, err := remote.Import(t.Context(), client.NDJSON, io.MultiReader(records, idle), func(line client.BulkLine) {
		rejected += line.Error
		if line.Stored > 0 {
			os.WriteFile(file, nil, 0o600)
		}
	})
	if !errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrUnclear) || totals.Stored != 1 || totals.Failed != 1 {
		t.Errorf("got %+v and %v, want one record stored, one failed, and a revoked token", totals, err)
	}
	if want := "the list was not stored: the token was revoked during the request"; rejected != want {
		t.Errorf("the rejected records are %q, want %q", rejected, want)
	}
	if _, err := s.Client().Get(t.Context(), "list"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("get the unfinished list: %v, want it missing", err)
	}
}
