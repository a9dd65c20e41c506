package main

import (
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"testing"
)

// A node with --backup backs up, and tells so.
func TestServeBacksUp(t *testing.T) {
	t.Parallel()
	target := filepath.Join(t.TempDir(), "backups")
	p := start(t, "serve", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0",
		"--name", "n1", "--backup", target, "--backup-keep", "0")
	addr := p.await(p.stderr, `serving: .*http=(\S+)`)[0]
	name := p.await(p.stderr, `backed up: backup=(\S+)`)[0]
	restore := start(t, "restore", "--addr", addr, "--dry-run", target)
	restore.await(restore.stderr, "Backup "+name)
	err := poll(t.Context(), func() (bool, error) { // it is told after it was made
		resp, err := http.Get("http://" + addr + "/metrics")
		if err != nil {
			return false, err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		return regexp.MustCompile(`\nthunderdb_backup_last_timestamp_seconds [1-9]`).Match(text), err
	})
	if err != nil {
		t.Error(err)
	}
	if code := p.stop(); code != exitDone {
		t.Errorf("ended with %d", code)
	}
}
