package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

func TestNewReportsAllInvalidSettingsTogether(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	cfg := Config{Limits: Limits{Key: -1}, Timeouts: Timeouts{Idle: -1}}
	_, err := New(cfg, f, hclog.NewNullLogger(), prometheus.NewRegistry())
	if err == nil || !strings.Contains(err.Error(), "key limit") || !strings.Contains(err.Error(), "idle timeout") {
		t.Errorf("New: got %v, want an error that names the key limit and the idle timeout", err)
	}
}

// inBubble serves on pipes inside a synctest bubble, and passes test a function that connects. If dial gets arguments,
// the client sends them and then half-closes the connection.
//
// The server is made inside the bubble, where its default timeouts are not relaxed.
func inBubble(t *testing.T, newServer func(*testing.T) *Server, test func(t *testing.T, dial func(all ...string) net.Conn)) {
	inBubbleFrom(t, newServer, func(t *testing.T, dial func(from byte, all ...string) net.Conn) {
		test(t, func(all ...string) net.Conn { return dial(1, all...) })
	})
}

// inBubbleFrom serves on pipes inside a synctest bubble. Its dial connects from the address 10.0.0.from.
func inBubbleFrom(t *testing.T, newServer func(*testing.T) *Server, test func(t *testing.T, dial func(from byte, all ...string) net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		l := &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- s.Serve(ctx, l) }()
		test(t, func(from byte, all ...string) net.Conn {
			server, client := net.Pipe()
			if len(all) > 0 {
				server = said{server, strings.NewReader(strings.Join(all, ""))}
			}
			l.conns <- addressed{server, from}
			return client
		})
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// serving returns a function that makes a server of f, for inBubble.
func (f *fake) serving(cfg Config) func(*testing.T) *Server {
	return func(t *testing.T) *Server { return f.serve(t, cfg) }
}

// servingNewFake starts the node in the bubble too.
func servingNewFake(cfg Config) func(*testing.T) *Server {
	return func(t *testing.T) *Server { return newFake(t).serve(t, cfg) }
}

// addressed is a pipe with an address like that of a TCP connection.
type addressed struct {
	net.Conn
	from byte
}

func (a addressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, a.from)} }

// said is a connection whose client has sent the contents of all and then half-closed it.
type said struct {
	net.Conn
	all io.Reader
}

func (s said) Read(p []byte) (int, error) { return s.all.Read(p) }

// nc -N, for example, half-closes the connection after its request.
func TestHalfClosedConnectionStillGetsItsResponse(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.do = func(ctx context.Context, _ *kv.Op) error {
		time.Sleep(time.Second) // By then net/http has seen the EOF.
		return ctx.Err()
	}
	f.list = func(node.ListRequest) error { time.Sleep(time.Second); return nil }
	f.load = func(*node.Record) error { time.Sleep(time.Second); return nil }
	inBubble(t, f.serving(Config{}), func(t *testing.T, dial func(all ...string) net.Conn) {
		for _, tt := range []struct{ method, path, body, want string }{
			{"PUT", "/v1/kv/a", "1", "201 Created"},
			{"GET", "/v1/kv/a", "", "200 OK"},
			{"DELETE", "/v1/kv/a", "", "204 No Content"},
			{"POST", "/v1/batch", `[{"op":"put","key":"b","value":"2"}]`, `"status":201`},
			{"POST", "/put", `{"c":"3"}`, "200 OK"},
			{"GET", "/v1/keys", "", "200 OK"},
			{"POST", "/v1/bulk", "d 4\n", `"done":true`},
		} {
			answer, err := io.ReadAll(dial(fmt.Sprintf("%s %s HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s",
				tt.method, tt.path, len(tt.body), tt.body)))
			if err != nil || !strings.Contains(string(answer), tt.want) {
				t.Errorf("%s %s: got %q, %v; want a response with %q", tt.method, tt.path, answer, err, tt.want)
			}
		}
	})
}

func TestBodyTimeoutReportsHowManyBytesArrived(t *testing.T) {
	t.Parallel()
	inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(all ...string) net.Conn) {
		c := dial()
		begin := time.Now()
		resp, body := exchangeRaw(t, c, bufio.NewReader(c), "PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 10\r\n\r\nabc")
		if resp.StatusCode != http.StatusBadRequest || !strings.Contains(body, "did not arrive within 30s (received 3 bytes)") {
			t.Errorf("PUT with a stalled body: got %d %s, want a 400 that names 30s and 3 bytes", resp.StatusCode, body)
		}
		if took := time.Since(begin); took != 30*time.Second {
			t.Errorf("PUT with a stalled body was answered after %v, want 30s", took)
		}
		_ = c.Close()
	})
}

func TestHeaderAndIdleTimeoutsCloseTheConnection(t *testing.T) {
	t.Parallel()
	inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(all ...string) net.Conn) {
		for sent, want := range map[string]time.Duration{
			"":                                      30 * time.Second,
			"GET /ping HTTP/1.1\r\nHo":              30 * time.Second,
			"GET /ping HTTP/1.1\r\nHost: n\r\n\r\n": 620 * time.Second,
		} {
			c := dial()
			begin := time.Now()
			if _, err := io.WriteString(c, sent); err != nil {
				t.Fatal(err)
			}
			_, err := io.ReadAll(c)
			if took := time.Since(begin); err != nil || took != want {
				t.Errorf("read after sending %q: got %v after %v, want a clean close after %v", sent, err, took, want)
			}
		}
	})
}

func TestTimeoutsRestartForEachRequest(t *testing.T) {
	t.Parallel()
	inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(all ...string) net.Conn) {
		c := dial()
		in := bufio.NewReader(c)
		for i := range 20 {
			time.Sleep(time.Duration(i) * time.Second)
			for _, request := range []string{
				"PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n\r\nv", "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\n\r\n",
			} {
				if resp, body := exchangeRaw(t, c, in, request); resp.StatusCode >= 300 {
					t.Fatalf("%q in round %d: got %d %s, want success", request, i, resp.StatusCode, body)
				}
			}
		}
		_ = c.Close()
	})
}

func TestOldConnectionIsClosedAfterAResponseAnnouncesIt(t *testing.T) {
	t.Parallel()
	inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(all ...string) net.Conn) {
		c := dial()
		in := bufio.NewReader(c)
		for minutes := range 12 {
			resp, _ := exchangeRaw(t, c, in, "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\n\r\n")
			if resp.Close != (minutes == 11) {
				t.Errorf("GET after %d minutes: Connection: close is %t, want it only after 11", minutes, resp.Close)
			}
			time.Sleep(time.Minute)
		}
		if _, err := in.ReadByte(); err != io.EOF {
			t.Errorf("read after Connection: close: got %v, want EOF", err)
		}
	})
}

func TestClientThatDoesNotReadIsDisconnected(t *testing.T) {
	t.Parallel()
	inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(all ...string) net.Conn) {
		c := dial()
		begin := time.Now()
		if _, err := io.WriteString(c, "GET /ping HTTP/1.1\r\nHost: n\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if answer, err := io.ReadAll(c); len(answer) > 0 || err != nil {
			t.Errorf("ReadAll = %q, %v after %v; want a closed connection without a response", answer, err, time.Since(begin))
		}
	})
}

func TestValueLimitAppliesToChunkedAndFixedLengthBodies(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	addr := start(t, f.serve(t, Config{Limits: Limits{Value: 5}}))
	const head = "PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\n"
	for request, want := range map[string]string{
		head + "\r\n": "201",
		head + "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n":              "201",
		head + "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n3\r\ndef\r\n0\r\n\r\n":             "413 the value is above the limit of 5 bytes",
		head + "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\nzz\r\n":                            "400 read the body",
		head + "Content-Length: 6\r\n\r\nabcdef":                                                 "413 the value of 6 bytes is above the limit of 5",
		head + "Content-Length: 6\r\nExpect: 100-continue\r\n\r\n":                               "413 the value of 6 bytes is above the limit of 5",
		head + "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 3\r\n\r\na=b": "201",
	} {
		c := dial(t, addr)
		resp, body := exchangeRaw(t, c, bufio.NewReader(c), request)
		status, text, _ := strings.Cut(want, " ")
		if !strings.HasPrefix(resp.Status, status) || !strings.Contains(body, text) {
			t.Errorf("%q: got %s %s, want %s", request, resp.Status, body, want)
		}
		if stored := f.Live(); (len(stored) == 1) != (status == "201") {
			t.Errorf("%q stored %v, want one entry if it is valid and none otherwise", request, stored)
		}
		f.change(func() { clear(f.Entries) })
	}
}

func TestResponseHeadersAreNotSentWith100Continue(t *testing.T) {
	t.Parallel()
	c := dial(t, start(t, newFake(t).serve(t, Config{})))
	if _, err := io.WriteString(c, "PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(c)
	interim := make([]byte, len("HTTP/1.1 100 Continue\r\n\r\n"))
	if _, err := io.ReadFull(in, interim); err != nil || string(interim) != "HTTP/1.1 100 Continue\r\n\r\n" {
		t.Errorf("interim response = %q, %v; want 100 Continue without headers", interim, err)
	}
	resp, _ := exchangeRaw(t, c, in, "v")
	if resp.StatusCode != http.StatusCreated || resp.Header.Get("ThunderDB-Node") != "n1" {
		t.Errorf("final response = %d %v, want 201 with ThunderDB-Node: n1", resp.StatusCode, resp.Header)
	}
}

func TestPipelinedResponsesKeepTheirOrderAndOwnHeaders(t *testing.T) {
	t.Parallel()
	c := dial(t, start(t, newFake(t).serve(t, Config{})))
	const put = "PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n\r\nv"
	const get = "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\n\r\n"
	const n = 20
	if _, err := io.WriteString(c, put+strings.Repeat(get+"GET /ping HTTP/1.1\r\nHost: n\r\n\r\n", n)); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(c)
	for i := range 1 + 2*n {
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		nodes, owners := resp.Header.Values("ThunderDB-Node"), resp.Header.Values("ThunderDB-Owner")
		wantOwners := 1
		if i > 0 && i%2 == 0 { // a ping
			wantOwners = 0
		}
		if len(nodes) != 1 || len(owners) != wantOwners {
			t.Fatalf("response %d: got the node headers %q and owner headers %q, want 1 and %d of them", i, nodes, owners, wantOwners)
		}
	}
}

// In both cases the handler returns before Serve does.
func TestShutdownFinishesRequestsAndCancelsThoseThatTakeTooLong(t *testing.T) {
	t.Parallel()
	for name, takes := range map[string]time.Duration{"finished": 4 * time.Second, "cut off": 11 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			synctest.Test(t, func(t *testing.T) {
				s := f.serve(t, Config{Timeouts: Timeouts{Request: time.Minute}})
				l := &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
				ctx, stop := context.WithCancel(t.Context())
				served := make(chan error, 1)
				var stopped time.Time
				var ended, returned time.Duration // measured from stopped
				f.do = func(ctx context.Context, _ *kv.Op) error {
					time.Sleep(time.Second)
					stop()
					stopped = time.Now()
					select {
					case <-ctx.Done():
					case <-time.After(takes):
					}
					ended = time.Since(stopped)
					time.Sleep(5 * time.Second) // work that ignores its context
					returned = time.Since(stopped)
					return ctx.Err()
				}
				go func() { served <- s.Serve(ctx, l) }()
				server, client := net.Pipe()
				l.conns <- addressed{server, 1}
				_, _ = io.WriteString(client, "GET /v1/kv/k HTTP/1.1\r\nHost: n\r\n\r\n")
				answer, _ := io.ReadAll(client)
				err := <-served
				if want := min(takes, 10*time.Second); ended != want || returned != want+5*time.Second {
					t.Errorf("the handler stopped waiting after %v and returned after %v, want %v and 5s more", ended, returned, want)
				}
				if cutOff := len(answer) == 0; cutOff != (name == "cut off") || cutOff != (err != nil) {
					t.Errorf("Serve = %v with the response %q; want only an error if the request is cut off, and otherwise only a response",
						err, answer)
				}
			})
		})
	}
}

func TestDrainAnswersBusyKeepAliveConnections(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	synctest.Test(t, func(t *testing.T) {
		s := f.serve(t, Config{})
		l := &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		served := make(chan error, 1)
		go func() { served <- s.Serve(ctx, l) }()
		server, client := net.Pipe()
		l.conns <- addressed{server, 1}
		for _, last := range []bool{false, true} {
			_, _ = io.WriteString(client, "GET /livez HTTP/1.1\r\nHost: n\r\n\r\n")
			resp, err := http.ReadResponse(bufio.NewReader(client), nil)
			if err != nil || resp.Close != last {
				t.Fatalf("got %+v, %v; want Connection: close to be %v", resp, err, last)
			}
			stop()
			time.Sleep(300 * time.Millisecond)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// An import differs because part of it has been stored.
func TestUnfinishedBodyFailsShutdownOnlyForAnImport(t *testing.T) {
	t.Parallel()
	for request, fails := range map[string]bool{
		"PUT /v1/kv/k HTTP/1.1\r\nHost: n\r\nContent-Length: 10\r\n\r\nhalf":                               false,
		"POST /v1/bulk HTTP/1.1\r\nHost: n\r\nContent-Type: text/plain\r\nContent-Length: 10\r\n\r\nk v\n": true,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFake(t).serve(t, Config{Timeouts: Timeouts{Read: time.Hour}})
			l := &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
			ctx, stop := context.WithCancel(t.Context())
			served := make(chan error, 1)
			go func() { served <- s.Serve(ctx, l) }()
			server, client := net.Pipe()
			l.conns <- addressed{server, 1}
			_, _ = io.WriteString(client, request)
			synctest.Wait()
			stop()
			_, _ = io.ReadAll(client)
			if err := <-served; (err != nil) != fails {
				t.Errorf("shutdown during %q: Serve = %v, want an error = %t", request, err, fails)
			}
		})
	}
}

func TestServeReturnsTheListenersError(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
	if err := newFake(t).serve(t, Config{}).Serve(t.Context(), l); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Serve on a closed listener = %v, want net.ErrClosed", err)
	}
}

func TestShutdownDoesNotWaitForConnectionsWithoutARequest(t *testing.T) {
	t.Parallel()
	for _, sent := range []string{"", "GET /livez HTTP/1.1\r\nHo"} {
		var stopped time.Time
		inBubble(t, servingNewFake(Config{}), func(t *testing.T, dial func(all ...string) net.Conn) {
			c := dial()
			go func() {
				_, _ = io.WriteString(c, sent)
				_, _ = io.Copy(io.Discard, c)
				if took := time.Since(stopped); took > time.Second {
					t.Errorf("a client that sent %q delayed the shutdown by %v, want at most 1s", sent, took)
				}
			}()
			synctest.Wait()
			stopped = time.Now()
		})
	}
}

func TestIdleConnectionsOutlastABalancerButDoNotDelayShutdown(t *testing.T) {
	t.Parallel()
	const request = "GET /livez HTTP/1.1\r\nHost: n\r\n\r\n"
	synctest.Test(t, func(t *testing.T) {
		s := newFake(t).serve(t, Config{})
		l := &connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- s.Serve(ctx, l) }()
		var conns []net.Conn
		for range 10 {
			server, client := net.Pipe()
			defer client.Close()
			l.conns <- server
			exchangeRaw(t, client, bufio.NewReader(client), request)
			conns = append(conns, client)
		}
		time.Sleep(600 * time.Second)
		exchangeRaw(t, conns[0], bufio.NewReader(conns[0]), request)
		time.Sleep(time.Second)
		began := time.Now()
		stop()
		if err := <-served; err != nil || time.Since(began) > 10*time.Millisecond {
			t.Errorf("the shutdown took %v: %v", time.Since(began), err)
		}
	})
}
