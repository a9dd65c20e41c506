// Package testenv provides the environment of a test: Redis and Memcached servers on loopback ports, clients that wait
// for a slow machine, and the size of its data.
package testenv

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const startTimeout = 2 * time.Minute

// Program is a kind of server.
type Program struct {
	name string
	args []string // The port follows these.
	// The server is ready once its reply to ping begins with pong.
	ping, pong string
}

// Redis returns redis-server with further flags, which override the defaults. By default, it saves only on request.
func Redis(flags ...string) Program {
	args := slices.Concat([]string{"--bind", "127.0.0.1", "--save", ""}, flags, []string{"--port"})
	return Program{name: "redis-server", args: args, ping: "PING\r\n", pong: "+PONG"}
}

// Memcached returns memcached with further flags. Any reply counts as ready, because it may demand a password.
func Memcached(flags ...string) Program {
	args := slices.Concat([]string{"-l", "127.0.0.1", "-U", "0", "-u", "nobody"}, flags, []string{"-p"})
	return Program{name: "memcached", args: args, ping: "version\r\n"}
}

// Need skips the test if the program is not installed. With CI=true, it fails the test instead.
func (p Program) Need(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath(p.name); err != nil {
		const advice = "%v; run make servers, and add bin/tools/bin to PATH"
		if os.Getenv("CI") == "true" {
			t.Fatalf(advice, err)
		}
		t.Skipf(advice, err)
	}
}

// Start returns a server that is ready, and closes it when the test ends. It calls [Program.Need] first.
func (p Program) Start(t testing.TB) *Server {
	t.Helper()
	p.Need(t)
	s, err := p.StartShared()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Close()
		if t.Failed() {
			t.Logf("the output of %s at %s:\n%s", p.name, s.Addr, &s.output)
		}
	})
	return s
}

// StartShared returns a server that is ready, and that can outlive a test. The caller must close it.
func (p Program) StartShared() (s *Server, err error) {
	for range 3 { // A process that ignores the reservation may take the port first.
		s, err = p.startOnNewPort()
		if err == nil {
			break
		}
	}
	return s, err
}

func (p Program) startOnNewPort() (*Server, error) {
	port, release, err := ReservePort()
	if err != nil {
		return nil, err
	}
	s := &Server{Addr: "127.0.0.1:" + port, Port: port, program: p, releasePort: release}
	s.dir, err = os.MkdirTemp("", p.name)
	if err == nil {
		err = s.start()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Server is a process that keeps its address and its files through restarts. Its methods must not be called concurrently.
type Server struct {
	Addr, Port string
	// Process is nil while the server is killed.
	Process *os.Process

	program     Program
	dir         string
	releasePort func()
	exited      <-chan struct{}
	output      bytes.Buffer // It may be read only after the process has exited.
}

func (s *Server) start() error {
	cmd := exec.Command(s.program.name, slices.Concat(s.program.args, []string{s.Port})...)
	cmd.Dir = s.dir
	cmd.Stdout = &s.output
	cmd.Stderr = &s.output
	cmd.WaitDelay = time.Second // A child that Redis has forked keeps the output open.
	if err := cmd.Start(); err != nil {
		return err
	}
	running, markExited := context.WithCancel(context.Background())
	go func() {
		_ = cmd.Wait() // The output has the cause.
		markExited()
	}()
	s.Process = cmd.Process
	s.exited = running.Done()

	ctx, cancel := context.WithTimeout(running, startTimeout)
	defer cancel()
	for {
		err := s.ping()
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, 5*time.Millisecond) {
			s.Kill()
			return fmt.Errorf("start %s: %w\n%s", cmd, err, &s.output)
		}
	}
}

func (s *Server) ping() error {
	conn, err := net.Dial("tcp", s.Addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(startTimeout)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, s.program.ping); err != nil {
		return err
	}
	reply, err := bufio.NewReader(conn).ReadString('\n')
	if err == nil && !strings.HasPrefix(reply, s.program.pong) {
		return fmt.Errorf("got the reply %q", reply)
	}
	return err
}

// Kill ends the process as a crash would, and waits for it to exit.
func (s *Server) Kill() {
	if s.Process == nil {
		return
	}
	_ = s.Process.Kill() // It may have exited already.
	<-s.exited
	s.Process = nil
}

// Restart kills the server if it runs, starts it again, and waits until it is ready.
func (s *Server) Restart(t testing.TB) {
	t.Helper()
	s.Kill()
	if err := s.start(); err != nil {
		t.Fatal(err)
	}
}

// Close kills the server, removes its files and releases its port.
func (s *Server) Close() {
	s.Kill()
	_ = os.RemoveAll(s.dir)
	s.releasePort()
}
