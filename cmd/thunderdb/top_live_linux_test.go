package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/thunderdb/thunderdb/client"
)

// topSession is a thunderdb top that runs on a pseudo-terminal.
type topSession struct {
	t            *testing.T
	tty, control *os.File
	modes        unix.Termios // before the command
	interrupt    func()
	exited       chan int
	unread       string
}

func startTop(t *testing.T, handler http.HandlerFunc, args ...string) *topSession {
	srv := httptest.NewServer(handler)
	ctx, interrupt := context.WithCancel(t.Context())
	s := &topSession{t: t, interrupt: interrupt, exited: make(chan int, 1)}
	s.tty, s.control = openPTY(t)
	s.modes = s.currentModes()
	s.resize(100, 30)
	if !slices.Contains(args, "--interval") {
		args = append(args, "--interval", "100ms")
	}
	go func() {
		defer close(s.exited)
		s.exited <- run(ctx, append([]string{"top", "--addr", srv.URL}, args...), s.tty, s.tty, s.tty)
	}()
	t.Cleanup(func() {
		s.control.Close()
		<-s.exited
		s.tty.Close()
		srv.Close()
	})
	return s
}

func (s *topSession) currentModes() unix.Termios {
	modes, err := unix.IoctlGetTermios(int(s.tty.Fd()), unix.TCGETS)
	if err != nil {
		s.t.Fatal(err)
	}
	return *modes
}

func (s *topSession) resize(columns, rows uint16) {
	if err := unix.IoctlSetWinsize(int(s.tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: columns, Row: rows}); err != nil {
		s.t.Fatal(err)
	}
}

// await consumes the output up to the next occurrence of text, and returns what came before it.
func (s *topSession) await(text string) string {
	s.t.Helper()
	s.control.SetReadDeadline(time.Now().Add(time.Minute))
	for buf := make([]byte, 4096); ; {
		if before, after, found := strings.Cut(s.unread, text); found {
			s.unread = after
			return before
		}
		n, err := s.control.Read(buf)
		if err != nil {
			s.t.Fatalf("waiting for %q: %v; the output ends with %q", text, err, s.unread[max(0, len(s.unread)-2000):])
		}
		s.unread += string(buf[:n])
	}
}

func (s *topSession) expectExit(want int) {
	s.t.Helper()
	if code := <-s.exited; code != want {
		s.t.Errorf("exit code %d, want %d", code, want)
	}
	if modes := s.currentModes(); modes != s.modes {
		s.t.Errorf("the terminal's modes are %+v, and were %+v", modes, s.modes)
	}
}

func serveBusyCluster(w http.ResponseWriter, _ *http.Request) {
	json.NewEncoder(w).Encode(busyCluster())
}

func TestLiveTopRefreshesAndSurvivesFailures(t *testing.T) {
	t.Parallel()
	var finding atomic.Value
	finding.Store("first")
	s := startTop(t, func(w http.ResponseWriter, _ *http.Request) {
		text := finding.Load().(string)
		if text == "" {
			panic(http.ErrAbortHandler)
		}
		json.NewEncoder(w).Encode(client.Top{Findings: []client.Finding{{Text: text}}})
	})
	s.await("1. first")
	finding.Store("second" + hostile)
	s.await(`1. second\u001b]0;title`)

	finding.Store("")
	s.await("Not updated since")
	s.await("1. second") // the last sample stays

	finding.Store("third")
	output := s.await("1. third")
	if frame := output[strings.LastIndex(output, cursorHome):]; strings.Contains(frame, "Not updated") {
		t.Errorf("the error is still shown: %q", frame)
	}
}

func TestLiveTopFollowsResizesBetweenSamples(t *testing.T) {
	t.Parallel()
	s := startTop(t, serveBusyCluster, "--interval", "1h")
	s.await("BLOCKED CLIENT")
	s.await(eraseBelow)
	s.resize(20, 2)
	s.await("1. The executor n1")
	s.control.WriteString("q")
	if rest := s.await(leaveFullScreen); withoutColors(rest) != "" {
		t.Errorf("output beyond the window: %q", rest)
	}
}

func TestLiveTopRestoresTheTerminalWhileANodeHangs(t *testing.T) {
	t.Parallel()
	for name, quit := range map[string]func(*topSession){
		"q":      func(s *topSession) { s.control.WriteString("xq") },
		"Ctrl-C": func(s *topSession) { s.control.WriteString("\x03") },
		"signal": func(s *topSession) { s.interrupt() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int64
			hanging := make(chan struct{})
			s := startTop(t, func(w http.ResponseWriter, r *http.Request) {
				switch requests.Add(1) {
				case 1:
					serveBusyCluster(w, r)
					return
				case 2:
					close(hanging)
				}
				<-r.Context().Done()
			})
			s.await(enterFullScreen)
			if s.currentModes().Lflag&(unix.ECHO|unix.ICANON) != 0 {
				t.Error("the terminal is not in raw mode")
			}
			<-hanging
			quit(s)
			s.await(leaveFullScreen)
			s.expectExit(exitDone)
		})
	}
}

func TestTopLeavesTheScreenAloneUnlessItRefreshes(t *testing.T) {
	t.Parallel()
	refuse := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "", http.StatusUnauthorized) }
	for _, c := range []struct {
		handler    http.HandlerFunc
		flag, want string
		code       int
	}{
		{serveBusyCluster, "--once", "1m15s", exitDone},
		{serveBusyCluster, "--output=json", "75.2", exitDone},
		{refuse, "--limit=1", "not authorized", exitFailed},
	} {
		s := startTop(t, c.handler, c.flag)
		if output := withoutColors(s.await(c.want)); strings.Contains(output, "\x1b") {
			t.Errorf("%s: %q", c.flag, output)
		}
		s.expectExit(c.code)
	}
}
