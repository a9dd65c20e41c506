package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// These commands succeed, so a script can notice the caveat only by its prefix.
func TestCaveatsOfSavedFilesAreWarnings(t *testing.T) {
	t.Parallel()
	n := serveNode(t, "n1")
	n.awaitCluster(settledWith(1))
	stderrOf := func(args ...string) string {
		t.Helper()
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), append([]string{"--addr", n.addr}, args...), nil, &stdout, &stderr); code != exitDone {
			t.Fatalf("%q: exit code %d: %s", args, code, &stderr)
		}
		return stderr.String()
	}
	stderrOf("command", "hset", "h", "a", "1")
	stderrOf("command", "hexpire", "h", "100000", "FIELDS", "1", "a")
	snapshot := filepath.Join(t.TempDir(), "dump.rdb")
	if out := stderrOf("export", "--file", snapshot); !strings.Contains(out, "warning: only Redis 7.4") {
		t.Errorf("the export of a field TTL prints %q", out)
	}

	target := t.TempDir()
	stderrOf("backup", target)
	files, err := filepath.Glob(filepath.Join(target, "*", "*.zst"))
	if err != nil || len(files) == 0 {
		t.Fatalf("the backup's data files are %q: %v", files, err)
	}
	data, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	if err := os.WriteFile(files[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
	if out := stderrOf("backup", target); !strings.Contains(out, "warning: took a full backup") {
		t.Errorf("the backup after a damaged one prints %q", out)
	}
}
