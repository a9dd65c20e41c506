package main

import (
	"bytes"
	"strings"
	"testing"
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
