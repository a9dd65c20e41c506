package peer

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestServerDisconnectsStalledCallersInTime(t *testing.T) {
	t.Parallel()
	frame := requestFrame(time.Minute, string(make([]byte, 2*bufferSize)))
	const post = "POST /v1/ask/q HTTP/1.1\r\nHost: server\r\nThunderdb-To: server\r\n" +
		"Thunderdb-Timeout: 2147483647\r\nContent-Length: 100\r\n\r\n{"
	const identify = "GET /v1/identify HTTP/1.1\r\nHost: server\r\nContent-Length: 9\r\n\r\n{"
	for name, tc := range map[string]struct {
		stream   bool
		says     string
		trickles []byte // after that, a byte a second
		after    time.Duration
	}{
		"nothing":                     {after: readHeaderTimeout},
		"half a header":               {says: "GET / HTT", after: readHeaderTimeout},
		"half a body":                 {says: post, after: readTimeout},
		"half a body of no use":       {says: identify, after: readTimeout},
		"no frame":                    {stream: true, after: sessionIdleTimeout + time.Second},
		"half a length":               {stream: true, says: string(frame[:2]), after: defaultStall},
		"nearly a frame":              {stream: true, says: string(frame[:len(frame)-1]), after: defaultStall},
		"a frame that takes too long": {stream: true, says: string(frame[:100]), trickles: frame[100:], after: maxArrival},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newPipes()
				t.Cleanup(serveOn(t, p, ServerConfig{}, &fakeNode{}, nil))
				conn, err := p.dial(t.Context(), "")
				if tc.stream {
					conn = rawStream(t, p, Writes).conn
				}
				if err != nil {
					t.Fatal(err)
				}
				var writing sync.WaitGroup
				defer writing.Wait()
				defer conn.Close()
				begin := time.Now()
				_ = conn.SetDeadline(begin.Add(time.Hour))
				writing.Go(func() {
					_, err := io.WriteString(conn, tc.says)
					for i := 0; err == nil && i < len(tc.trickles); i++ {
						time.Sleep(time.Second)
						_, err = conn.Write(tc.trickles[i : i+1])
					}
				})
				_, err = io.Copy(io.Discard, conn)
				if took := time.Since(begin); errors.Is(err, os.ErrDeadlineExceeded) || took > tc.after {
					t.Errorf("the server disconnected after %v, want at most %v: %v", took, tc.after, err)
				}
			})
		})
	}
}

// Neither unauthenticated clients nor a faulty node may lock other nodes out.
func TestOldestSilentConnectionsAreClosedToAdmitNewOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const conns, extra = 16, 10
		p := newPipes()
		t.Cleanup(serveOn(t, p, ServerConfig{Conns: func() int { return conns }}, &fakeNode{}, nil))
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		begin := time.Now()
		ask := func(dials int64) {
			t.Helper()
			synctest.Wait()
			err := c.Do(within(t, time.Minute), callOf(Writes, put("k", "v")))
			if n := p.dials.Load(); err != nil || n != dials {
				t.Errorf("%d connections were opened, want %d: %v", n, dials, err)
			}
		}
		ask(1)
		open := func(n int, says string) {
			t.Helper()
			var silent []net.Conn
			for range n {
				conn, err := p.dial(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { conn.Close() })
				if _, err := io.WriteString(conn, says); err != nil {
					t.Fatal(err)
				}
				if says != "" {
					_, _ = conn.Read(make([]byte, 1<<10)) // the answer
				}
				silent = append(silent, conn)
				synctest.Wait() // The server accepts it, so the backlog does not overflow.
			}
			for i, conn := range silent[:extra] {
				if _, err := io.Copy(io.Discard, conn); err != nil || time.Since(begin) > 0 {
					t.Fatalf("silent connection %d of %d stayed open for %v with error %v; want it closed at once",
						i, n, time.Since(begin), err)
				}
			}
		}
		open(maxUnauthenticated+extra, "")
		ask(1 + maxUnauthenticated + extra)
		open(conns+extra, fmt.Sprintf("GET %s HTTP/1.1\r\nHost: server\r\nConnection: Upgrade\r\nUpgrade: %s\r\n%s: server\r\n%s: 0\r\n\r\n",
			pathStream, protocol, headerTo, headerLane))
		ask(2 + maxUnauthenticated + extra + conns + extra)
	})
}

func TestUnusedConnectionDoesNotDelayShutdown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		stop := serveOn(t, p, ServerConfig{}, &fakeNode{}, nil)
		conn, err := p.dial(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		synctest.Wait()
		begin := time.Now()
		stop()
		if took := time.Since(begin); took > time.Second {
			t.Errorf("the shutdown took %v, want at most 1s", took)
		}
	})
}
