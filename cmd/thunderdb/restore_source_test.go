package main

import (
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
		"predecessor":                  {"aab", "b", time.Unix(1, 0), "a"},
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
