package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The changes after the interruption reach the backup through the change index that the release has written.
func TestResumesTheBackupsOfEachRelease(t *testing.T) {
	t.Parallel()
	// The first checkpoint follows 256 MiB of records.
	const keys, valueBytes, interruptedAt = 300, 1 << 20, 280 << 20
	const changedEvery = 10
	value := strings.Repeat("v", valueBytes)
	for _, r := range releasesSince(summariesRelease) {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			nodes := newNodes(t, 2)
			source, restored := nodes[0], nodes[1]
			source.program = r.program(t)
			for _, n := range nodes {
				n.args = append(n.args, "--data-dir", t.TempDir())
				n.start()
				awaitReady(t, n)
			}
			for i := range keys {
				expect(t, 201, http.MethodPut, source.key(fmt.Sprint(i)), value)
			}
			target := t.TempDir()
			interruptBackup(t, source, target, interruptedAt)
			for i := 0; i < keys; i += changedEvery {
				expect(t, 204, http.MethodDelete, source.key(fmt.Sprint(i)), "")
			}

			source.restartAs(binary)
			awaitReady(t, source)
			source.succeed("backup", target)
			if !backupHasFile(target, "RESUMED") {
				t.Error("the backup has started again")
			}
			restored.succeed("restore", "--yes", target)
			for i := range keys {
				key := restored.key(fmt.Sprint(i))
				if i%changedEvery == 0 {
					expect(t, 404, http.MethodGet, key, "")
				} else if expect(t, 200, http.MethodGet, key, "").body != value {
					t.Errorf("key %d has another value", i)
				}
			}
		})
	}
}

func backupHasFile(target, name string) bool {
	found, _ := filepath.Glob(filepath.Join(target, "*", name))
	return len(found) > 0
}

// interruptBackup starts a backup with a node's own program, stalls its export after some bytes, and kills it once it
// has a checkpoint.
func interruptBackup(t *testing.T, n *node, target string, after int64) {
	t.Helper()
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = n.ip + ":8080"
			r.Out.Header.Set("Accept-Encoding", "identity")
		},
		ModifyResponse: func(r *http.Response) error {
			r.Body = &stallingBody{ReadCloser: r.Body, left: after, cancelled: r.Request.Context().Done()}
			return nil
		},
	})
	t.Cleanup(proxy.Close)
	backup := exec.Command(n.program, "backup", target, "--addr", proxy.URL)
	startUntilCleanup(t, backup)
	await(t, 2*time.Minute, func() error {
		if !backupHasFile(target, "checkpoint") {
			return errors.New("the backup has no checkpoint")
		}
		return nil
	})
	if err := backup.Process.Kill(); err != nil {
		t.Fatal(err)
	}
}

// stallingBody delivers some bytes, and then blocks until its request is cancelled.
type stallingBody struct {
	io.ReadCloser
	left      int64
	cancelled <-chan struct{}
}

func (b *stallingBody) Read(p []byte) (int, error) {
	if b.left <= 0 {
		<-b.cancelled
		return 0, context.Canceled
	}
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	return n, err
}
