package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"
)

// nodeProcess is a `thunderdb serve` in a session of its own, which logs JSON to a named pipe.
type nodeProcess struct {
	t    *testing.T
	cmd  *exec.Cmd
	fifo string
	pipe *os.File
	log  *bufio.Scanner
}

// startNodeProcess starts a node. If tty is not nil, it becomes the controlling terminal, but no standard stream.
func startNodeProcess(t *testing.T, tty *os.File) *nodeProcess {
	t.Helper()
	if testing.Short() {
		t.Skip("it starts a node in a process")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	n := &nodeProcess{t: t, fifo: filepath.Join(t.TempDir(), "log")}
	if err := syscall.Mkfifo(n.fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	n.openLog()
	stderr, err := os.OpenFile(n.fifo, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	n.cmd = exec.CommandContext(ctx, "thunderdb", "serve", "--store", "memory", "--log-format", "json", "--backup", t.TempDir(),
		"--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0")
	n.cmd.Stderr = stderr
	n.cmd.ExtraFiles = []*os.File{tty}
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: tty != nil, Ctty: 3}
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP) // Otherwise the node would inherit a nohup of the tests.
	defer signal.Stop(caught)
	if err := n.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.cmd.Wait() })
	return n
}

func (n *nodeProcess) openLog() {
	pipe, err := os.OpenFile(n.fifo, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { pipe.Close() })
	n.pipe = pipe
	n.log = bufio.NewScanner(pipe)
}

// awaitLog returns the groups of the next line that matches.
func (n *nodeProcess) awaitLog(pattern string) []string {
	n.t.Helper()
	re := regexp.MustCompile(pattern)
	for n.log.Scan() {
		if groups := re.FindStringSubmatch(n.log.Text()); groups != nil {
			return groups[1:]
		}
	}
	n.t.Fatalf("the node exited (%v) without logging %s", n.cmd.Wait(), pattern)
	return nil
}

func (n *nodeProcess) awaitAddr() string { return n.awaitLog(`"serving".*"http":"([^"]+)"`)[0] }

func (n *nodeProcess) expectCleanExit() {
	n.t.Helper()
	io.Copy(io.Discard, n.pipe)
	if err := n.cmd.Wait(); err != nil {
		n.t.Fatal(err)
	}
}

func TestOnlyClosingTheTerminalDrainsOnSIGHUP(t *testing.T) {
	t.Parallel()
	tty, control := openPTY(t)
	defer tty.Close()
	defer control.Close()
	n := startNodeProcess(t, tty)
	db := connect(t, n.awaitAddr())
	n.cmd.Process.Signal(syscall.SIGHUP)
	n.awaitLog("ignored SIGHUP")
	if _, err := db.Put(t.Context(), "key", []byte("value")); err != nil {
		t.Fatal(err)
	}

	control.Close()
	n.awaitLog("the terminal was closed")
	n.cmd.Process.Signal(syscall.SIGHUP)
	n.cmd.Process.Signal(syscall.SIGTERM)
	n.awaitLog("draining before shutdown")
	n.expectCleanExit()
}

func TestNodeOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	n := startNodeProcess(t, nil)
	db := connect(t, n.awaitAddr())
	n.pipe.Close()
	n.cmd.Process.Signal(syscall.SIGHUP) // The node logs this.
	dropped := regexp.MustCompile(`\nthunderdb_log_dropped_lines_total [1-9]`)
	for range time.Tick(100 * time.Millisecond) {
		metrics, err := db.Document(t.Context(), "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		if dropped.Match(metrics) {
			want(t, string(metrics), "thunderdb_backup_failing")
			break
		}
	}

	n.openLog()
	n.cmd.Process.Signal(syscall.SIGTERM)
	n.awaitLog(`^\{.*dropped log lines.*"lines":[1-9]`)
	n.expectCleanExit()
}

func TestOtherCommandsDieQuietlyFromABrokenPipe(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"version"}, {"serve", "--help"}} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		r.Close()
		// This fails once no forked child of a parallel test holds the other end.
		for err == nil {
			_, err = w.WriteString("x")
		}
		cmd := exec.CommandContext(t.Context(), "thunderdb", args...)
		cmd.Stdout = w
		err = cmd.Run()
		w.Close()
		if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGPIPE {
			t.Errorf("%q: %v, want SIGPIPE", args, err)
		}
	}
}
