package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/server"
)

func TestOwnBackupsOutlastARotationOfTheClusterToken(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	oldToken := strings.Repeat("a", 32)
	newToken := strings.Repeat("b", 32)
	file := filepath.Join(t.TempDir(), "token")
	must(os.WriteFile(file, []byte(oldToken+"\n"+newToken+"\n"), 0o600))
	cfg := server.Config{Token: "@" + file, Logger: hclog.NewNullLogger()}
	cfg.Store.Discard = true
	s, err := server.New(cfg)
	must(err)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = s.Run(ctx) }) // AwaitReady reports a failure.
	must(s.AwaitReady(ctx))
	own, err := connectOwn(s, &cfg)
	must(err)
	defer own.Close()
	outdated, err := client.Options{Token: oldToken}.New(s.HTTPAddr())
	must(err)
	defer outdated.Close()

	must(os.WriteFile(file, []byte(newToken+"\n"), 0o600))
	must(poll(ctx, func() (bool, error) {
		_, err := outdated.WhoAmI(ctx)
		return errors.Is(err, client.ErrUnauthorized), nil
	}))
	if err := own.ExportTo(ctx, "", io.Discard); err != nil {
		t.Errorf("export after the rotation: %v", err)
	}
}

// A node with --backup backs up, and tells so.
func TestServeBacksUp(t *testing.T) {
	t.Parallel()
	target := filepath.Join(t.TempDir(), "backups")
	p := start(t, "serve", "--store", "memory", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0",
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
