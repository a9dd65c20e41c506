package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/thunderdb/thunderdb/backup"
)

func TestRestoreReportsAnInvalidRecordAndLoadsTheRest(t *testing.T) {
	t.Parallel()
	n, target := serveNode(t, "n1"), t.TempDir()
	n.awaitCluster(settledWith(1))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := n.db.Put(t.Context(), "replaced", nil)
	must(err)
	at, err := backup.Open(target)
	must(err)
	b, err := backup.Save(t.Context(), n.db, at, true)
	must(err)
	packer, err := zstd.NewWriter(nil)
	must(err)
	packed := packer.EncodeAll([]byte(`{"key":"a","value":"1"}`+"\nnonsense\n"+`{"key":"b","value":"2"}`+"\n"), nil)
	b.Files[0].SHA256 = fmt.Sprintf("%x", sha256.Sum256(packed))
	manifest, err := json.Marshal(b.Manifest)
	must(err)
	must(os.WriteFile(filepath.Join(target, b.Name, b.Files[0].Name), packed, 0o600))
	must(os.WriteFile(filepath.Join(target, b.Name, "manifest.json"), manifest, 0o600))

	for command, texts := range map[string][]string{
		"backups --verify": {"1 invalid record"},
		"restore --yes":    {`record "nonsense"`, "2 restored", "1 of 3 records were not restored\n"},
	} {
		var out bytes.Buffer
		code := run(t.Context(), append(strings.Fields(command), target, "--addr", n.addr), nil, &out, &out)
		for _, text := range texts {
			if code != exitFailed || !strings.Contains(out.String(), text) {
				t.Errorf("%s: exit code %d, want %q in %s", command, code, text, &out)
			}
		}
	}
	n.expectValue("a", "1")
	n.expectValue("b", "2")
}

func TestRestoreNamesKeysAboveTheValueLimit(t *testing.T) {
	t.Parallel()
	large, small, target := serveNode(t, "large"), serveNode(t, "small", "--max-value", "1KiB"), t.TempDir()
	large.awaitCluster(settledWith(1))
	small.awaitCluster(settledWith(1))
	value := strings.Repeat("x", 2000)
	for db, args := range [][]string{{"MSET", "video", value, "audio", value, "a", "1"}, {"HSET", "album", "cover", value}} {
		if _, err := large.db.Command(t.Context(), db, args); err != nil {
			t.Fatal(err)
		}
	}
	if code := <-start(t, "backup", target, "--addr", large.addr).code; code != exitDone {
		t.Fatalf("backup exited with %d", code)
	}
	restore := func(flag, addr string, wantCode int, texts ...string) {
		t.Helper()
		var out bytes.Buffer
		code := run(t.Context(), []string{"restore", target, flag, "--addr", addr}, nil, &out, &out)
		for _, text := range texts {
			if code != wantCode || !strings.Contains(out.String(), text) || strings.Contains(out.String(), "try again") {
				t.Errorf("%s: exit code %d, want %d and %q in %s", flag, code, wantCode, text, &out)
			}
		}
	}
	refused := []string{`db 0, key "video"`, `db 0, key "audio"`, `db 1, key "album"`, "3 of 4 records", "--max-value"}
	restore("--dry-run", small.addr, exitFailed, refused...)
	small.expectValue("a", "")
	restore("--yes", small.addr, exitFailed, refused...)
	small.expectValue("a", "1")
	restore("--dry-run", large.addr, exitDone, "4 records")

	noNode := httptest.NewServer(http.NotFoundHandler())
	defer noNode.Close()
	restore("--dry-run", noNode.URL, exitFailed, "check the cluster's limits")
}
