package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// heldExports is a proxy for a node with one key. It holds each export back until release is called.
type heldExports struct {
	t       *testing.T
	addr    string
	direct  string // the node's own address
	arrived chan struct{}
	release func()
}

func holdExports(t *testing.T) *heldExports {
	t.Helper()
	return holdRequests(t, func(r *http.Request) bool { return r.URL.Path == "/v1/export" })
}

func holdRequests(t *testing.T, holds func(*http.Request) bool) *heldExports {
	t.Helper()
	n := serveNode(t, "n1")
	n.awaitCluster(settledWith(1))
	if _, err := n.db.Put(t.Context(), "key", []byte("secret")); err != nil {
		t.Fatal(err)
	}
	released := make(chan struct{})
	h := &heldExports{t: t, direct: n.addr, arrived: make(chan struct{}, 100), release: sync.OnceFunc(func() { close(released) })}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: n.addr}) }}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if holds(r) {
			h.arrived <- struct{}{}
			select {
			case <-released:
			case <-r.Context().Done():
				return
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	t.Cleanup(h.release)
	h.addr = srv.URL
	return h
}

// start returns once the command is waiting for its export. stderr may be nil.
func (h *heldExports) start(stderr *os.File, words ...string) *exec.Cmd {
	h.t.Helper()
	cmd := exec.CommandContext(h.t.Context(), words[0], append(words[1:], "--addr", h.addr)...)
	if stderr != nil {
		cmd.Stderr = stderr
	}
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP) // Otherwise the command would inherit a nohup of the tests.
	defer signal.Stop(caught)
	if err := cmd.Start(); err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { cmd.Wait() })
	<-h.arrived
	return cmd
}

// exportDirectly runs an export that is not held back.
func (h *heldExports) exportDirectly(file string) {
	h.t.Helper()
	var out strings.Builder
	if code := run(h.t.Context(), []string{"export", "--file", file, "--addr", h.direct}, nil, &out, &out); code != exitDone {
		h.t.Fatalf("export: exit code %d: %s", code, &out)
	}
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func wantNames(t *testing.T, dir string, want ...string) {
	t.Helper()
	if got := namesIn(t, dir); !slices.Equal(got, want) {
		t.Errorf("the directory has %q, want %q", got, want)
	}
}

func TestSignalsLeaveNoPartialExport(t *testing.T) {
	t.Parallel()
	h := holdExports(t)
	for sig, want := range map[syscall.Signal]string{
		syscall.SIGHUP: "signal: hangup", syscall.SIGQUIT: "exit status 2", syscall.SIGTERM: "exit status 1",
	} {
		dir := t.TempDir()
		export := h.start(nil, "thunderdb", "export", "--file", filepath.Join(dir, "all"))
		export.Process.Signal(sig)
		if err := export.Wait(); err == nil || err.Error() != want {
			t.Errorf("after %v: %v, want %s", sig, err, want)
		}
		wantNames(t, dir)
	}
}

func TestExportToAFileOutlivesNohupAndItsStandardError(t *testing.T) {
	t.Parallel()
	h := holdExports(t)
	dir := t.TempDir()
	ignoring := h.start(nil, "sh", "-c", `trap '' HUP; exec "$@"`, "sh", "thunderdb", "export", "--file", filepath.Join(dir, "nohup"))
	ignoring.Process.Signal(syscall.SIGHUP)

	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	for err == nil { // This fails once no forked child of a parallel test holds the other end.
		_, err = w.WriteString("x")
	}
	// A field TTL makes an RDB export write a note.
	for _, args := range [][]string{{"HSET", "hash", "f", "v"}, {"HEXPIRE", "hash", "3600", "FIELDS", "1", "f"}} {
		if _, err := connect(t, h.direct).Command(t.Context(), 0, args); err != nil {
			t.Fatal(err)
		}
	}
	piped := h.start(w, "thunderdb", "export", "--format", "rdb", "--file", filepath.Join(dir, "piped"))

	h.release()
	if err := errors.Join(ignoring.Wait(), piped.Wait()); err != nil {
		t.Error(err)
	}
	wantNames(t, dir, "nohup", "piped")
}

func TestExportRemovesOnlyWhatKilledExportsHaveLeft(t *testing.T) {
	t.Parallel()
	h := holdExports(t)
	dir := t.TempDir()
	for _, name := range []string{"all", "other"} {
		killed := h.start(nil, "thunderdb", "export", "--file", filepath.Join(dir, name))
		killed.Process.Kill()
		killed.Wait()
	}
	running := h.start(nil, "thunderdb", "export", "--file", filepath.Join(dir, "all"))
	h.exportDirectly(filepath.Join(dir, "all"))
	if names := namesIn(t, dir); len(names) != 3 {
		t.Errorf("the directory has %q, want the export, the running one's file and the recent one of another", names)
	}

	const unrelated = ".unfinished-export-notes"
	if err := os.WriteFile(filepath.Join(dir, unrelated), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range namesIn(t, dir) {
		if err := os.Chtimes(filepath.Join(dir, name), time.Time{}, time.Now().Add(-48*time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	h.exportDirectly(filepath.Join(dir, "third"))
	h.release()
	if err := running.Wait(); err != nil {
		t.Errorf("the running export: %v", err)
	}
	wantNames(t, dir, unrelated, "all", "third")
}

func TestHangUpLeavesNoPartialBackup(t *testing.T) {
	t.Parallel()
	// A backup saves its receipt with such a request, after its files and before its manifest.
	h := holdRequests(t, func(r *http.Request) bool { return r.URL.Query().Has("since") })
	dir := t.TempDir()
	backup := h.start(nil, "thunderdb", "backup", dir)
	if len(namesIn(t, dir)) == 0 {
		t.Fatal("the backup has written nothing yet")
	}
	backup.Process.Signal(syscall.SIGHUP)
	if err := backup.Wait(); err == nil {
		t.Error("the backup has succeeded")
	}
	wantNames(t, dir)
}
