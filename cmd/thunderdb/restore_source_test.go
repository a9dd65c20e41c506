package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/thunderdb/thunderdb/backup"
)

func TestRestoreSourceOnSharedTarget(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		history, self string // history has the cluster of each backup, one per second from 0
		at            time.Time
		want          string
	}{
		"own backup is not the newest": {"ab", "a", time.Time{}, "a"},
		"after a forced removal":       {"ab", "a.2", time.Time{}, "a.2"},
		"new cluster":                  {"ab", "c", time.Time{}, ""},
		"before its first backup":      {"aab", "b", time.Unix(1, 0), ""},
		"new cluster, early":           {"aab", "c", time.Unix(1, 0), ""},
		"neighbor":                     {"aaba", "b", time.Unix(1, 0), ""},
	} {
		var all []*backup.Backup
		for i, id := range c.history {
			all = append(all, &backup.Backup{Manifest: backup.Manifest{Cluster: string(id), Ended: time.Unix(int64(i), 0)}})
		}
		if got := defaultSource(all, c.self, c.at); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRestoreSaysWhenTheBackupIsOfAnotherCluster(t *testing.T) {
	t.Parallel()
	own := serveNode(t, "own")
	other := serveNode(t, "other")
	own.awaitCluster(settledWith(1))
	other.awaitCluster(settledWith(1))
	target := t.TempDir()
	var out bytes.Buffer
	if code := run(t.Context(), []string{"backup", target, "--addr", own.addr}, nil, &out, &out); code != 0 {
		t.Fatal(&out)
	}
	for addr, warns := range map[string]bool{own.addr: false, other.addr: true} {
		out.Reset()
		code := run(t.Context(), []string{"restore", target, "--yes", "--addr", addr}, nil, &out, &out)
		if code != 0 || strings.Contains(out.String(), "another cluster") != warns {
			t.Errorf("exit code %d, want a warning: %t; got %s", code, warns, &out)
		}
	}
}

func TestRestoreOfAnEmptyBackupFailsIfOthersHaveRecords(t *testing.T) {
	t.Parallel()
	lost := serveNode(t, "lost")
	empty := serveNode(t, "empty")
	lost.awaitCluster(settledWith(1))
	empty.awaitCluster(settledWith(1))
	thunderdb := func(addr string, want int, args ...string) string {
		t.Helper()
		var out bytes.Buffer
		if code := run(t.Context(), append(args, "--addr", addr), nil, &out, &out); code != want {
			t.Fatalf("%q: exit code %d: %s", args, code, &out)
		}
		return out.String()
	}
	target := t.TempDir()
	thunderdb(empty.addr, exitDone, "backup", target)
	own, _, _ := strings.Cut(thunderdb(empty.addr, exitDone, "backup", target, "--whole"), ":")
	if out := thunderdb(empty.addr, exitDone, "restore", target, "--yes"); strings.Contains(out, "warning") {
		t.Errorf("with only empty backups: %s", out)
	}

	thunderdb(lost.addr, exitDone, "put", "account", "100")
	other, _, _ := strings.Cut(thunderdb(lost.addr, exitDone, "backup", target, "--whole"), ":")
	const unreadable = "20200101T000000.000000Z"
	if err := os.CopyFS(target, fstest.MapFS{unreadable + "/manifest.json": {}}); err != nil {
		t.Fatal(err)
	}
	thunderdb(empty.addr, exitDone, "restore", target, "--yes", "--at", own)
	out := thunderdb(empty.addr, exitFailed, "restore", target, "--yes")
	for _, want := range []string{"nothing to restore", "--cluster", other, unreadable} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q: %s", want, out)
		}
	}
	if out := thunderdb(empty.addr, exitFailed, "restore", target, "--cluster", "unknown"); !strings.Contains(out, unreadable) {
		t.Errorf("an unreadable backup is taken for an absent one: %s", out)
	}
}
