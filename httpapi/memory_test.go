package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/kv"
)

// whole fails the test unless all memory of b has been released.
func whole(t *testing.T, b *budget.Budget) {
	t.Helper()
	if !b.TryAcquire(b.Size()) {
		t.Error("some memory of the budget was not released")
		return
	}
	b.Release(b.Size())
}

// A request waits for memory for as long as the request timeout, and is then refused.
func TestBodiesWaitForMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		leave := make(chan struct{})
		f.do = func(context.Context, *kv.Op) error {
			<-leave
			return nil
		}
		memory := budget.New(300 << 10)
		s := f.serve(t, Config{Memory: memory})
		large := strings.Repeat("v", 100<<10)
		codes := make(chan int, 2)
		go func() { codes <- ask(s, "PUT", "/v1/kv/k", large).Code }()
		synctest.Wait()
		for target, method := range map[string]string{"/v1/kv/l": "PUT", "/put": "POST", "/batch": "POST", "/v1/batch": "POST", "/snapshot": "GET"} {
			w := ask(s, method, target, large)
			if w.Code != http.StatusTooManyRequests || header(w, "Retry-After") != "1" {
				t.Errorf("%s while memory is full: got %d %s, want 429 with Retry-After: 1", target, w.Code, w.Body)
			}
		}
		go func() { codes <- ask(s, "PUT", "/v1/kv/l", large).Code }()
		synctest.Wait()
		close(leave)
		for range 2 {
			if code := <-codes; code != http.StatusCreated {
				t.Errorf("PUT that got its memory in time: got %d, want 201", code)
			}
		}
		whole(t, memory)
		if n := s.inFlight.Load(); n != 0 {
			t.Errorf("%d requests still count as in flight", n)
		}
	})
}

// The body takes all the memory that one address may use, and the batch's reads need more.
func TestBatchDoesNotWaitForMemoryThatItsOwnBodyHolds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		memory := budget.New(600 << 10)
		s := f.serve(t, Config{Memory: memory})
		ask(s, "PUT", "/v1/kv/k", strings.Repeat("v", 50<<10))
		get := `{"op":"get","key":"k"}`
		for name, batch := range map[string]string{
			"reads":          "[" + get + strings.Repeat(" ", 120<<10) + "]",
			"reads and puts": `[{"op":"put","key":"l","value":"` + strings.Repeat("v", 120<<10) + `"},` + get + "]",
		} {
			begin := time.Now()
			w := ask(s, "POST", "/v1/batch", batch)
			if strings.Contains(w.Body.String(), `"error"`) || time.Since(begin) > 0 {
				t.Errorf("batch of %s: got %d after %v: %.300s; want no error and no wait", name, w.Code, time.Since(begin), w.Body)
			}
		}
		whole(t, memory)
	})
}

// hostile lists requests with which a client can tie up a node's memory.
var hostile = map[string]string{
	"answer that nobody reads":       "GET /v1/kv/large HTTP/1.1\r\nHost: n\r\n\r\n",
	"part that nobody reads":         "GET /v1/kv/large HTTP/1.1\r\nHost: n\r\nRange: bytes=1-\r\n\r\n",
	"batch that nobody reads":        batchOf(8, "large"),
	"legacy route that nobody reads": "GET /get/large HTTP/1.1\r\nHost: n\r\n\r\n",
	"export that nobody reads":       "GET /v1/export HTTP/1.1\r\nHost: n\r\n\r\n",
	"snapshot that nobody reads":     "GET /snapshot HTTP/1.1\r\nHost: n\r\n\r\n",
	"half a body":                    "PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 200000\r\n\r\n" + strings.Repeat("v", 100_000),
	"half a line":                    "POST /v1/bulk HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\nContent-Length: 900000\r\n\r\n" + strings.Repeat("v", 300_000),
	"half of long headers":           "GET / HTTP/1.1\r\nHost: n\r\nX: " + strings.Repeat("v", 50_000),
}

func batchOf(reads int, key string) string {
	body := "[" + strings.TrimSuffix(strings.Repeat(`{"op":"get","key":"`+key+`"},`, reads), ",") + "]"
	return fmt.Sprintf("POST /v1/batch HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

// Small requests are answered at once, and large ones as soon as the stalled clients have been disconnected.
func TestClientsThatHoldMemoryDoNotStarveOthers(t *testing.T) {
	t.Parallel()
	for name, request := range hostile {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			memory := budget.New(1 << 20)
			large := strings.Repeat("v", 200<<10)
			newServer := func(t *testing.T) *Server {
				s := newFake(t).serve(t, Config{Memory: memory, Limits: Limits{Value: 256 << 10}})
				ask(s, "PUT", "/v1/kv/large", large)
				ask(s, "PUT", "/v1/kv/small", "v")
				return s
			}
			inBubbleFrom(t, newServer, func(t *testing.T, dial func(from byte, all ...string) net.Conn) {
				for range 20 {
					c := dial(6)
					defer c.Close()
					go func() { _, _ = io.WriteString(c, request) }()
				}
				time.Sleep(time.Millisecond)
				begin := time.Now()
				for target, want := range map[string]int{"/livez": 200, "/readyz": 200, "/metrics": 200, "/v1/kv/small": 200, "/v1/keys": 200} {
					c := dial(1)
					resp, _ := exchangeRaw(t, c, bufio.NewReader(c), "GET "+target+" HTTP/1.1\r\nHost: n\r\n\r\n")
					if resp.StatusCode != want {
						t.Errorf("GET %s: got %d, want %d", target, resp.StatusCode, want)
					}
					_ = c.Close()
				}
				if took := time.Since(begin); took > 0 {
					t.Errorf("small requests waited for %v, want no wait", took)
				}
				c := dial(1)
				resp, body := exchangeRaw(t, c, bufio.NewReader(c), "GET /v1/kv/large HTTP/1.1\r\nHost: n\r\n\r\n")
				if took := time.Since(begin); resp.StatusCode != http.StatusOK || len(body) != len(large) || took > 2*clientmem.StallPatience {
					t.Errorf("GET of a large value: got %d with %d bytes after %v, want 200 with %d within %v",
						resp.StatusCode, len(body), time.Since(begin), len(large), 2*clientmem.StallPatience)
				}
				_ = c.Close()
			})
			whole(t, memory)
		})
	}
}

func TestWaitingListingsDoNotCountAsInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFake(t).serve(t, Config{Limits: Limits{InFlight: 1}})
		all := s.service.Reading.Size()
		if !s.service.Reading.TryAcquire(all) {
			t.Fatal("Reading.TryAcquire failed, want the whole budget free on an idle server")
		}
		listed := make(chan int, 3)
		for range cap(listed) {
			go func() { listed <- ask(s, "GET", "/v1/keys", "").Code }()
			synctest.Wait()
		}
		if w := ask(s, "PUT", "/v1/kv/k", "v"); w.Code != http.StatusCreated {
			t.Errorf("PUT while listings wait: got %d %s, want 201", w.Code, w.Body)
		}
		s.service.Reading.Release(all)
		synctest.Wait()
		if len(listed) != cap(listed) || s.inFlight.Load() != 0 {
			t.Errorf("%d listings were answered and %d are in flight, want 3 and 0", len(listed), s.inFlight.Load())
		}
	})
}

func TestStreamReleasesItsBufferAfterALongLine(t *testing.T) {
	t.Parallel()
	st := newFake(t).serve(t, Config{}).newStream(httptest.NewRecorder(), valueJSON)
	if err := st.writeLine(make([]byte, 2*ingest.BufferSize)); err != nil || cap(st.line) > ingest.BufferSize {
		t.Errorf("writeLine kept %d bytes and returned %v, want at most %d and no error", cap(st.line), err, ingest.BufferSize)
	}
}

func TestMemoryLimitsConcurrentReadsAfterALargeValue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		s := f.serve(t, Config{Memory: budget.New(1 << 20)})
		ask(s, "PUT", "/v1/kv/large", strings.Repeat("v", 200<<10))
		ask(s, "GET", "/v1/kv/large", "")
		reads := make(chan struct{}, 10)
		f.do = func(context.Context, *kv.Op) error {
			reads <- struct{}{}
			defer func() { <-reads }()
			if n := len(reads); n > 2 {
				t.Errorf("%d values of 200 KiB are read at once, want at most 2", n)
			}
			time.Sleep(time.Second)
			return nil
		}
		var clients sync.WaitGroup
		for range 5 {
			clients.Go(func() { ask(s, "GET", "/v1/kv/large", "") })
			clients.Go(func() { ask(s, "POST", "/v1/batch", `[{"op":"get","key":"large"}]`) })
		}
		clients.Wait()
	})
}

// An import never counts as in flight.
func TestRequestsWithUnfinishedBodiesDoNotCountAsInFlight(t *testing.T) {
	t.Parallel()
	inBubble(t, servingNewFake(Config{Limits: Limits{InFlight: 1}}), func(t *testing.T, dial func(all ...string) net.Conn) {
		for _, request := range []string{
			"PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 9\r\n\r\nv",
			"POST /v1/batch HTTP/1.1\r\nHost: n\r\nContent-Length: 9\r\n\r\n[",
			"POST /v1/bulk HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\nContent-Length: 9\r\n\r\nk",
		} {
			for range 5 {
				c := dial()
				defer c.Close()
				go func() { _, _ = io.WriteString(c, request) }()
			}
		}
		time.Sleep(time.Millisecond)
		for _, request := range []string{
			"PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n\r\nv", "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\n\r\n",
		} {
			c := dial()
			if resp, body := exchangeRaw(t, c, bufio.NewReader(c), request); resp.StatusCode >= 300 {
				t.Errorf("%q: got %d %s, want success", request, resp.StatusCode, body)
			}
			_ = c.Close()
		}
	})
}

// The new connections stay even though their address has two and every other address has one.
func TestConnectionLimitSparesNewConnectionsAmongManyAddresses(t *testing.T) {
	t.Parallel()
	inBubbleFrom(t, servingNewFake(Config{Limits: Limits{Connections: 64}}), func(t *testing.T, dial func(from byte, all ...string) net.Conn) {
		for i := range 64 {
			time.Sleep(time.Millisecond)
			defer dial(byte(2 + i)).Close()
		}
		honest := []net.Conn{dial(1), dial(1)}
		for i := range 4 {
			time.Sleep(time.Millisecond)
			defer dial(byte(100 + i)).Close()
		}
		for _, c := range honest {
			if resp, _ := exchangeRaw(t, c, bufio.NewReader(c), "GET /livez HTTP/1.1\r\nHost: n\r\n\r\n"); resp.StatusCode != http.StatusOK {
				t.Errorf("GET /livez on a new connection: got %d, want 200", resp.StatusCode)
			}
			_ = c.Close()
		}
	})
}

func TestConnectionLimitClosesTheLongestIdleAndSparesBusyOnes(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.do = func(context.Context, *kv.Op) error {
		time.Sleep(5 * time.Second)
		return nil
	}
	var s *Server
	newServer := func(t *testing.T) *Server {
		s = f.serve(t, Config{Limits: Limits{Connections: 10}})
		return s
	}
	inBubble(t, newServer, func(t *testing.T, dial func(all ...string) net.Conn) {
		served := dial()
		defer served.Close()
		answer := make(chan int)
		go func() {
			resp, _ := exchangeRaw(t, served, bufio.NewReader(served), "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\n\r\n")
			answer <- resp.StatusCode
		}()
		var others []net.Conn
		for range 30 {
			time.Sleep(time.Millisecond)
			c := dial()
			defer c.Close()
			others = append(others, c)
		}
		if n := len(slices.Collect(s.conns.All())); n > 10 {
			t.Errorf("%d connections are open, want at most 10", n)
		}
		if _, err := others[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("Read on the oldest idle connection: got %v, want EOF", err)
		}
		last := others[len(others)-1]
		if resp, _ := exchangeRaw(t, last, bufio.NewReader(last), "GET /livez HTTP/1.1\r\nHost: n\r\n\r\n"); resp.StatusCode != http.StatusOK {
			t.Errorf("GET /livez on the newest connection: got %d, want 200", resp.StatusCode)
		}
		if code := <-answer; code != http.StatusNotFound {
			t.Errorf("GET on the busy connection: got %d, want 404", code)
		}
	})
}

// Reads beside a write cannot be repeated, so a part must not hold more of them than fit into memory.
func TestBatchOfAWriteAndLargeReadsFitsIntoMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("it validates replies of more than 50 MiB")
	}
	t.Parallel()
	const put, small, large = `{"op":"put","key":"p","value":"x"}`, `{"op":"get","key":"s"},`, `,{"op":"get","key":"large"}`
	for memory, body := range map[int64]string{
		16 << 20: put + strings.Repeat(large, 16),
		32 << 20: strings.Repeat(small, 80) + put + strings.Repeat(large, 40),
	} {
		s := newFake(t).serve(t, Config{Memory: budget.New(memory)})
		ask(s, "PUT", "/v1/kv/large", strings.Repeat("v", 1<<20))
		ask(s, "PUT", "/v1/kv/s", "v")
		if got := ask(s, "POST", "/v1/batch", "["+body+"]").Body.String(); strings.Count(got, `"status":20`) != strings.Count(body, "{") {
			t.Errorf("with %d MiB, %d operations were refused", memory>>20, strings.Count(got, `"status":429`))
		}
	}
}
