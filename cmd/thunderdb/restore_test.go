package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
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
