package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A node runs by the environment file of the unit. Systemd is told when it is ready, and when it
// begins to end. Not parallel: it goes by the environment.
func TestSystemd(t *testing.T) {
	dir := t.TempDir()
	for _, args := range [][]string{{"ca"}, {"node", "127.0.0.1"}} {
		if code := run(t.Context(), append([]string{"certs", "--dir", dir}, args...), nil, io.Discard, t.Output()); code != exitDone {
			t.Fatal(code)
		}
	}
	file, err := os.ReadFile("../../deploy/systemd/thunderdb.env")
	if err != nil {
		t.Fatal(err)
	}
	here := strings.NewReplacer("/etc/thunderdb/certs", dir, "/var/lib/thunderdb", filepath.Join(dir, "data"),
		"10.0.0.1:7946,10.0.0.2:7946,10.0.0.3:7946", "", "10.0.0.1:8080", "127.0.0.1:0", "10.0.0.1:6379", "127.0.0.1:0",
		"10.0.0.1:7946", "127.0.0.1:0", "10.0.0.1:7947", "127.0.0.1:0", "10.0.0.1:26379", "127.0.0.1:0")
	for line := range strings.Lines(string(file)) {
		if name, value, is := strings.Cut(strings.TrimSpace(line), "="); is && name[0] != '#' {
			t.Setenv(name, here.Replace(value))
		}
	}
	t.Setenv("THUNDERDB_BOOTSTRAP_EXPECT", "1") // the file expects the nodes at its seeds, which are left out here
	if stray := strayEnv(newRootCommand(), os.Environ()); len(stray) > 0 {
		t.Errorf("no flags: %v", stray)
	}
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(t.TempDir(), "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv("NOTIFY_SOCKET", socket.LocalAddr().String())
	hears := func(want string) string {
		t.Helper()
		message := make([]byte, 1000)
		if err := socket.SetReadDeadline(time.Now().Add(2 * time.Minute)); err != nil { // a busy machine may be slow
			t.Fatal(err)
		}
		n, err := socket.Read(message)
		for err == nil && !strings.HasPrefix(want, "EXTEND") && strings.HasPrefix(string(message[:n]), "EXTEND") {
			n, err = socket.Read(message) // it may say so several times
		}
		rest, found := strings.CutPrefix(string(message[:n]), want)
		if err != nil || !found {
			t.Fatalf("systemd hears %q, %v, want %s", message[:n], err, want)
		}
		return rest
	}
	p := start(t, "serve", "--store", "memory")
	hears("EXTEND_TIMEOUT_USEC=")
	addr := strings.TrimSuffix(hears("READY=1\nSTATUS=Serving clients at "), ".")
	if code := run(t.Context(), []string{"health", "--addr", addr}, nil, io.Discard, t.Output()); code != exitDone {
		t.Errorf("it was said to be ready at %s, and is not", addr)
	}
	if code := p.stop(); code != exitDone {
		t.Errorf("ended with %d", code)
	}
	hears("STOPPING=1")
}

// filling is a node that has much to fetch.
type filling struct{ until time.Time }

func (f filling) HTTPAddr() string { return "" }

func (f filling) Ready() error {
	if time.Now().Before(f.until) {
		return errors.New("has to fetch\nmuch")
	}
	return nil
}

func (f filling) AwaitReady(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Until(f.until)):
		return nil
	}
}

// However long it takes to fill a node, systemd hears from it before its patience ends.
func TestSystemdIsPatient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		patient := time.Now().Add(90 * time.Second) // as TimeoutStartSec has it by default
		err := tellSystemd(ctx, filling{time.Now().Add(5 * time.Hour)}, func(state string) error {
			switch {
			case time.Now().After(patient):
				t.Errorf("it was ended before it said %q", state)
			case strings.HasPrefix(state, "READY=1\n"):
				stop()
			case state == "EXTEND_TIMEOUT_USEC=60000000\nSTATUS=has to fetch; much":
				patient = time.Now().Add(time.Minute)
			case !strings.HasPrefix(state, "STOPPING=1\n"):
				t.Errorf("systemd does not know %q", state)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}
