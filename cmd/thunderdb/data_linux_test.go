package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func newDataPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "seed.txt")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestCopyOfAPipedDataFileHasNoName(t *testing.T) {
	t.Parallel()
	pipe := newDataPipe(t)
	go func() { _ = os.WriteFile(pipe, []byte("password secret\n"), 0) }()
	copied, err := spool(t.Context(), pipe)
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Close()
	info, err := copied.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if links := info.Sys().(*syscall.Stat_t).Nlink; links != 0 || info.Size() == 0 {
		t.Errorf("the copy has %d names and %d bytes", links, info.Size())
	}
}

func TestStatusWaitsForAPipedDataFile(t *testing.T) {
	t.Parallel()
	pipe := newDataPipe(t)
	n := serveNode(t, "n1", "--data", pipe)
	status := start(t, "status", "--wait", "--addr", n.addr)
	status.await(status.stderr, `waiting: n1 serves no keys until the initial data is loaded`)
	if err := os.WriteFile(pipe, []byte(strings.Repeat("filler v\n", 1000)+"counter 100\n"), 0); err != nil {
		t.Fatal(err)
	}
	if code := <-status.code; code != exitDone {
		t.Fatalf("status exited with %d", code)
	}
	n.expectValue("counter", "100")
}

func TestNodeStopsWhileItsDataPipeHasNoWriter(t *testing.T) {
	t.Parallel()
	pipe := newDataPipe(t)
	if code := serveNode(t, "n1", "--data", pipe).stop(); code != exitDone {
		t.Errorf("exit code %d", code)
	}
	if err := os.WriteFile(pipe, nil, 0); err != nil { // This ends the goroutine that is opening it.
		t.Error(err)
	}
}
