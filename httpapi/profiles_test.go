package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/node"
)

const gzipMagic = "\x1f\x8b"

func TestProfilesWorkOnANodeThatServesNothingElse(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.ready = node.ErrNotReady
	memory := budget.New(1 << 20)
	memory.TryAcquire(1 << 20)
	s := f.serve(t, Config{Memory: memory, Limits: Limits{InFlight: 1}})
	s.enter()
	var log bytes.Buffer
	s.logger = hclog.New(&hclog.LoggerOptions{Output: &log})
	for target, want := range map[string]string{
		"": "profile", "heap?gc=true": gzipMagic, "allocs": gzipMagic, "goroutine?debug=2": "goroutine ", "trace": "go 1.",
	} {
		if w := ask(s, "GET", profilePrefix+target, ""); w.Code != http.StatusOK || !strings.HasPrefix(w.Body.String(), want) {
			t.Errorf("%q: got %d %.200q, want it to start with %q", target, w.Code, w.Body, want)
		}
	}
	if log.Len() > 0 {
		t.Errorf("a profile was logged as a change: %s", &log)
	}
}

func TestProfilesExplainWhatTheyReject(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for target, want := range map[string]string{
		"profile?seconds=121": "from 1 to 120",
		"profile?seconds=0":   "from 1 to 120",
		"trace?seconds=5s":    "from 1 to 120",
		"profile?debug=1":     "want seconds",
		"heap?seconds=5":      "want debug, gc",
		"heap?gc=yes":         "want true or false",
		"goroutine?debug=3":   "want 0, 1 or 2",
		"mutex":               "not recorded",
		"cmdline":             "no such profile",
	} {
		if w := ask(s, "GET", profilePrefix+target, ""); w.Code/100 != 4 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %.300q, want an error with %q", target, w.Code, w.Body, want)
		}
	}
}

func TestProfilesRefusePagesOfOtherOrigins(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{})
	for header, want := range map[string]int{
		"Sec-Fetch-Site: cross-site":   http.StatusForbidden,
		"Sec-Fetch-Site: same-site":    http.StatusForbidden,
		"Origin: http://other.example": http.StatusForbidden,
		"Sec-Fetch-Site: same-origin":  http.StatusOK,
		"Sec-Fetch-Site: none":         http.StatusOK,
	} {
		if w := ask(s, "GET", profilePrefix+"goroutine", "", header); w.Code != want {
			t.Errorf("with %s: got %d %.200q, want %d", header, w.Code, w.Body, want)
		}
	}
}

// slowReader is a response whose client reads nothing until resume is closed.
type slowReader struct {
	*httptest.ResponseRecorder
	resume <-chan struct{}
	began  atomic.Bool
}

func (r *slowReader) Write(p []byte) (int, error) {
	r.began.Store(true)
	<-r.resume
	return r.ResponseRecorder.Write(p)
}

func TestGoroutineDumpsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProfiles(newFake(t).serve(t, Config{}))
		resume := make(chan struct{})
		var readers []*slowReader
		for range 3 {
			w := &slowReader{ResponseRecorder: httptest.NewRecorder(), resume: resume}
			readers = append(readers, w)
			go p.serve(w, httptest.NewRequestWithContext(t.Context(), "GET", profilePrefix+"goroutine?debug=2", nil))
			synctest.Wait()
		}
		if !readers[0].began.Load() || readers[1].began.Load() || readers[2].began.Load() {
			t.Error("want only the first dump to be in progress")
		}
		close(resume)
		synctest.Wait()
		for i, w := range readers {
			if !strings.HasPrefix(w.Body.String(), "goroutine ") {
				t.Errorf("request %d got %.100q, want a dump", i, w.Body)
			}
		}
	})
}

// The cases run in turn, because a process has one CPU profiler.
func TestCPUProfileOutlastsTimeoutsAndCanBeInterrupted(t *testing.T) {
	t.Parallel()
	t.Run("outlasts the write timeout", func(t *testing.T) {
		addr := start(t, newFake(t).serve(t, Config{Timeouts: Timeouts{Write: time.Millisecond, Request: time.Millisecond}}))
		began := time.Now()
		c := dial(t, addr)
		io.WriteString(c, "GET /debug/pprof/profile?seconds=1 HTTP/1.0\r\n\r\n")
		got, err := io.ReadAll(c)
		if took := time.Since(began); err != nil || took < time.Second || !bytes.Contains(got, []byte(gzipMagic)) {
			t.Errorf("got %.300q and error %v after %v, want a profile of a second", got, err, took)
		}
	})
	t.Run("ends when its client leaves", func(t *testing.T) {
		ctx, leave := context.WithCancel(t.Context())
		interruptCPUProfile(ctx, t, newFake(t).serve(t, Config{}), leave)
	})
	t.Run("ends at shutdown", func(t *testing.T) {
		s := newFake(t).serve(t, Config{})
		interruptCPUProfile(t.Context(), t, s, s.beginDrain)
	})
}

// interruptCPUProfile requests two long profiles. One must be refused, and interrupt must end the other.
func interruptCPUProfile(ctx context.Context, t *testing.T, s *Server, interrupt func()) {
	t.Helper()
	began := time.Now()
	answers := make(chan *httptest.ResponseRecorder, 2)
	for range cap(answers) {
		go func() {
			w := newRecorder()
			s.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", profilePrefix+"profile?seconds=120", nil))
			answers <- w
		}()
	}
	if w := <-answers; w.Code != http.StatusConflict || !strings.Contains(w.Body.String(), `"title":"another profile`) {
		t.Errorf("the second profile: got %d %.300q, want 409 and its cause", w.Code, w.Body)
	}
	interrupt()
	w := <-answers
	if took := time.Since(began); took >= 120*time.Second || !strings.HasPrefix(w.Body.String(), gzipMagic) {
		t.Errorf("got %d %.300q after %v, want a shortened profile", w.Code, w.Body, took)
	}
}
