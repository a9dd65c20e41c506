package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// contacts are all the ways to reach a peer.
var contacts = map[string]func(ctx context.Context, c *Client) error{
	"do": func(ctx context.Context, c *Client) error {
		call := callOf(Reads, get("k"))
		if err := c.Do(ctx, call); err != nil {
			return err
		}
		return call.Results[0].Err
	},
	"ask": func(ctx context.Context, c *Client) error { return c.ask(ctx, "question", nil, new(any)) },
	"scan": func(ctx context.Context, c *Client) error {
		_, err := c.Scan(ctx, ScanRequest{})
		return err
	},
}

func TestRequestForAnotherNodeOrClusterIsRefused(t *testing.T) {
	t.Parallel()
	in := func(cluster string) Identity {
		return Identity{Name: "client", Cluster: func() string { return cluster }}
	}
	for _, tc := range []struct {
		name, server, there, here string
		want                      error
	}{
		{"same cluster", "server", "c", "c", nil},
		{"peer knows no cluster", "server", "", "c", nil},
		{"this node knows no cluster", "server", "c", "", nil},
		{"another cluster", "server", "d", "c", ErrForeign},
		{"another name", "other", "c", "c", ErrForeign},
		{"a name that needs escaping", "ser ver%\r\n", "c", "c", ErrForeign},
	} {
		for how, contact := range contacts {
			t.Run(tc.name+"/"+how, func(t *testing.T) {
				t.Parallel()
				served := false
				node := &fakeNode{
					serve: func(context.Context, *Call) { served = true },
					scan:  func(context.Context, ScanRequest) (ScanPage, error) { served = true; return ScanPage{}, nil },
				}
				answers := Answers{"question": jsonless(func(context.Context, []byte) (any, error) {
					served = true
					return nil, nil
				})}
				self := in(tc.there)
				self.Name = tc.server
				addr := serve(t, ServerConfig{Self: self}, node, answers)
				err := contact(within(t, testPatience), dialled(t, ClientConfig{Self: in(tc.here)}, addr))
				if !errors.Is(err, tc.want) {
					t.Errorf("%s = %v, want %v", how, err, tc.want)
				}
				if served != (tc.want == nil) {
					t.Errorf("served = %t, want %t", served, tc.want == nil)
				}
			})
		}
	}
}

func TestPeerOfAnOlderReleaseIsRefused(t *testing.T) {
	t.Parallel()
	for name, strict := range map[string]Identity{
		"obsolete":        {Obsolete: func(string) bool { return true }},
		"below the level": {Levels: func() membership.Levels { return membership.Levels{Supported: 3, Required: 3} }},
	} {
		for how, contact := range contacts {
			node := &fakeNode{
				serve: func(context.Context, *Call) {},
				scan:  func(context.Context, ScanRequest) (ScanPage, error) { return ScanPage{}, nil },
			}
			answers := Answers{"question": jsonless(func(context.Context, []byte) (any, error) { return nil, nil })}
			strict.Name = "server"
			caller := dialled(t, ClientConfig{}, serve(t, ServerConfig{Self: strict}, node, answers))
			if err := contact(within(t, testPatience), caller); !errors.Is(err, ErrForeign) {
				t.Errorf("%s of a caller that is %s = %v, want ErrForeign", how, name, err)
			}
			strict.Name = "client"
			caller = dialled(t, ClientConfig{Self: strict}, serve(t, ServerConfig{}, node, answers))
			if err := contact(within(t, testPatience), caller); !errors.Is(err, ErrForeign) {
				t.Errorf("%s at a server that is %s = %v, want ErrForeign", how, name, err)
			}
		}
	}
}

// secrets returns a value for Identity.Secrets.
func secrets(s ...string) func() [][]byte {
	var out [][]byte
	for _, secret := range s {
		out = append(out, []byte(secret))
	}
	return func() [][]byte { return out }
}

func TestOnlyCallersThatKnowTheSecretAreServed(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		here, there []string
		want        error
	}{
		{[]string{"s3cret"}, []string{"s3cret"}, nil},
		{[]string{"old", "new"}, []string{"new", "old"}, nil},
		{[]string{"old"}, []string{"old", "new"}, nil},
		{[]string{"old", "new"}, []string{"old"}, nil},
		{[]string{"s3cre"}, []string{"s3cret"}, ErrForeign},
		{[]string{""}, []string{"s3cret"}, ErrForeign},
		{[]string{"s3cret"}, []string{""}, ErrForeign},
		{[]string{""}, []string{"", "new"}, nil},
		{[]string{"", "new"}, []string{""}, nil},
		{[]string{"", "new"}, []string{"new", ""}, nil},
		{[]string{"new", ""}, []string{"", "new"}, nil},
		{[]string{"new", ""}, []string{"new"}, nil},
		{[]string{"new"}, []string{"new", ""}, nil},
		{[]string{"", "new"}, []string{"new"}, nil},
		{[]string{"", "other"}, []string{"new"}, ErrForeign},
		{[]string{"", "other"}, []string{"", "new"}, nil},
	} {
		for how, contact := range contacts {
			var served atomic.Bool
			node := &fakeNode{
				serve: func(context.Context, *Call) { served.Store(true) },
				scan:  func(context.Context, ScanRequest) (ScanPage, error) { served.Store(true); return ScanPage{}, nil },
			}
			answers := Answers{"question": jsonless(func(context.Context, []byte) (any, error) {
				served.Store(true)
				return nil, nil
			})}
			addr := serve(t, ServerConfig{Self: Identity{Name: "server", Secrets: secrets(tc.there...)}}, node, answers)
			c := dialled(t, ClientConfig{Self: Identity{Name: "client", Secrets: secrets(tc.here...)}}, addr)
			if err := contact(within(t, testPatience), c); !errors.Is(err, tc.want) || served.Load() != (tc.want == nil) {
				t.Errorf("%s with secrets %q to a server with %q = %v, served: %t; want %v, and served only on success",
					how, tc.here, tc.there, err, served.Load(), tc.want)
			}
		}
	}
}

// The client checks the identity too, because a foreign server may not.
func TestClientRefusesRepliesFromAnotherNodeOrCluster(t *testing.T) {
	t.Parallel()
	for name, from := range map[string]string{
		"other node":    headerFrom + ": other\r\n",
		"other cluster": headerFrom + ": server\r\n" + headerCluster + ": d\r\n",
		"no node":       "",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := listen(t, "127.0.0.1:0")
			defer l.Close()
			go func() {
				for {
					conn, err := l.Accept()
					if err != nil {
						return
					}
					r := bufio.NewReader(conn)
					req, err := http.ReadRequest(r)
					if err == nil && req.Method == http.MethodGet {
						io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: "+protocol+"\r\n"+from+"\r\n")
						io.Copy(io.Discard, r)
					} else {
						io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n"+from+"\r\n{}")
					}
					conn.Close()
				}
			}()
			for how, contact := range contacts {
				err := contact(within(t, testPatience), dialled(t, ClientConfig{}, l.Addr().String()))
				if !errors.Is(err, ErrForeign) || errors.Is(err, ErrUnavailable) {
					t.Errorf("%s = %v, want ErrForeign without ErrUnavailable", how, err)
				}
			}
		})
	}
}

func TestOtherProtocolVersionsAreRefused(t *testing.T) {
	t.Parallel()
	addr := serve(t, ServerConfig{}, &fakeNode{}, nil)
	for _, upgrade := range []string{protocolFamily + "2", protocolFamily + "4", "websocket", ""} {
		req, _ := http.NewRequestWithContext(within(t, testPatience), http.MethodGet, "http://"+addr+pathStream, nil)
		req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {upgrade}, headerTo: {"server"}, "Connection2": {"close"}}
		req.Close = true
		resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusUpgradeRequired || resp.Header.Get("Upgrade") != protocol || !strings.Contains(string(body), protocol) {
			t.Errorf("upgrade to %q = %s, Upgrade: %s, body %s; want 426 with %s in the header and the body",
				upgrade, resp.Status, resp.Header.Get("Upgrade"), body, protocol)
		}
	}

	newer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Upgrade", protocolFamily+"4")
		w.WriteHeader(http.StatusUpgradeRequired)
	}))
	defer newer.Close()
	c := dialled(t, ClientConfig{}, newer.Listener.Addr().String())
	err := c.Do(within(t, testPatience), callOf(Reads, get("k")))
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), protocolFamily+"3") {
		t.Errorf("Do to a peer of the next version = %v, want ErrUnavailable that names version 3", err)
	}
}

func TestUnreachablePeerIsUnavailable(t *testing.T) {
	t.Parallel()
	l := listen(t, "127.0.0.1:0")
	addr := l.Addr().String()
	l.Close()
	for how, contact := range contacts {
		err := contact(within(t, time.Minute), dialled(t, ClientConfig{}, addr))
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "server") {
			t.Errorf("%s = %v, want ErrUnavailable that names the peer", how, err)
		}
	}
	if _, _, _, err := Identify(within(t, time.Minute), ClientConfig{}, addr); !errors.Is(err, ErrUnavailable) {
		t.Errorf("Identify = %v, want ErrUnavailable", err)
	}
}

func TestIdentifyReturnsNameBootAndCluster(t *testing.T) {
	t.Parallel()
	self := Identity{Name: "n 1", Boot: 1<<64 - 1, Cluster: func() string { return "c/1" }, Secrets: secrets("s3cret")}
	addr := serve(t, ServerConfig{Self: self}, &fakeNode{}, nil)
	name, boot, cluster, err := Identify(within(t, testPatience), ClientConfig{Self: Identity{Secrets: self.Secrets}}, addr)
	if err != nil || name != self.Name || boot != self.Boot || cluster != "c/1" {
		t.Errorf("Identify = %q, %d, %q, %v; want %q, %d, c/1", name, boot, cluster, err, self.Name, self.Boot)
	}
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	if _, _, _, err := Identify(within(t, testPatience), ClientConfig{}, other.Listener.Addr().String()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("Identify of a server that is not a node = %v, want ErrUnavailable", err)
	}
}

func TestReconnectDetectsAnotherNodeAtTheSameAddress(t *testing.T) {
	t.Parallel()
	l := listen(t, "127.0.0.1:0")
	addr := l.Addr().String()
	stop := serveOn(t, l, ServerConfig{}, &fakeNode{}, nil)
	c := dialled(t, ClientConfig{}, addr)
	ctx := within(t, testPatience)
	if err := c.Do(ctx, callOf(Reads, get("k"))); err != nil {
		t.Fatal(err)
	}
	stop()
	t.Cleanup(serveOn(t, listen(t, addr), ServerConfig{Self: named("other")}, &fakeNode{}, nil))
	waitFor(t, func() bool {
		err := c.Do(ctx, callOf(Reads, get("k")))
		if err == nil {
			t.Fatal("another node serves the call")
		}
		return errors.Is(err, ErrForeign)
	})
}

func TestClientReconnectsWhenThePeerReturns(t *testing.T) {
	t.Parallel()
	node := &fakeNode{}
	l := listen(t, "127.0.0.1:0")
	addr := l.Addr().String()
	c := dialled(t, ClientConfig{}, addr)
	ctx := within(t, testPatience)
	for life := range 3 {
		stop := serveOn(t, l, ServerConfig{}, node, nil)
		key := fmt.Sprint(life)
		waitFor(t, func() bool { return c.Do(ctx, callOf(Writes, put(key, "v"))) == nil })
		stop()
		waitFor(t, func() bool { return c.Do(ctx, callOf(Writes, put(key, "v"))) != nil })
		if err := c.Do(ctx, callOf(Writes, put(key, "v"))); !errors.Is(err, ErrUnavailable) {
			t.Errorf("Do while the peer is down = %v, want ErrUnavailable", err)
		}
		l = listen(t, addr)
	}
	l.Close()
}

func TestServerKeepsServingAfterMalformedInput(t *testing.T) {
	t.Parallel()
	addr := serve(t, ServerConfig{}, &fakeNode{}, nil)
	upgrade := "GET /v1/stream HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: " + protocol +
		"\r\n" + headerTo + ": server\r\n" + headerLane + ": 0\r\n\r\n"
	for name, bytes := range map[string]string{
		"no HTTP":        "\x16\x03\x01 hello\r\n\r\n",
		"early frame":    upgrade + "\x00\x00\x00\x01\x00",
		"no such lane":   strings.Replace(upgrade, ": 0", ": 9", 1),
		"malformed scan": "POST /v1/scan HTTP/1.1\r\nHost: x\r\nThunderdb-To: server\r\nConnection: close\r\nContent-Length: 1\r\n\r\n\xff",
	} {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		conn.SetDeadline(time.Now().Add(testPatience))
		io.WriteString(conn, bytes)
		if strings.HasPrefix(name, "no such") {
			conn.(*net.TCPConn).CloseWrite()
		}
		if answer, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: the connection stays open after %q", name, answer)
		}
		conn.Close()
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(testPatience))
	io.WriteString(conn, upgrade)
	r := bufio.NewReader(conn)
	if resp, err := http.ReadResponse(r, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("the response to the upgrade = %v, %v; want status 101", resp, err)
	}
	io.WriteString(conn, "\x00\x00\x00\x03abc")
	if n, err := io.Copy(io.Discard, r); n > 0 || err != nil {
		t.Errorf("a malformed frame is answered with %d bytes, %v; want a close without a reply", n, err)
	}
	if err := dialled(t, ClientConfig{}, addr).Do(within(t, testPatience), callOf(Reads, get("k"))); err != nil {
		t.Errorf("Do after the malformed input = %v, want nil", err)
	}
}

// meaning returns a client that expects the node called server at addr to have the given storage ID.
func meaning(t *testing.T, storage uint64, addr string) *Client {
	t.Helper()
	c := NewClient(ClientConfig{Self: named("client")}, "server", addr, storage)
	t.Cleanup(func() { c.Close() })
	return c
}

// storing returns the identity of the node called server, with the given storage ID.
func storing(storage func() uint64) Identity {
	self := named("server")
	self.Storage = storage
	return self
}

func TestRequestForAnotherStorageIDIsRefused(t *testing.T) {
	t.Parallel()
	const high = 1<<64 - 1
	for _, tc := range []struct {
		meant, there uint64
		want         error
	}{{high, high, nil}, {0, high, nil}, {0, 0, nil}, {high, high - 1, ErrForeign}, {high, 0, ErrForeign}} {
		for how, contact := range contacts {
			served := false
			node := &fakeNode{
				serve: func(context.Context, *Call) { served = true },
				scan:  func(context.Context, ScanRequest) (ScanPage, error) { served = true; return ScanPage{}, nil },
			}
			answers := Answers{"question": jsonless(func(context.Context, []byte) (any, error) {
				served = true
				return nil, nil
			})}
			addr := serve(t, ServerConfig{Self: storing(func() uint64 { return tc.there })}, node, answers)
			if err := contact(within(t, testPatience), meaning(t, tc.meant, addr)); !errors.Is(err, tc.want) {
				t.Errorf("%s for storage %x to a node with %x = %v, want %v", how, tc.meant, tc.there, err, tc.want)
			}
			if served != (tc.want == nil) {
				t.Errorf("%s for storage %x to a node with %x: served = %t, want %t", how, tc.meant, tc.there, served, tc.want == nil)
			}
		}
	}
}

func TestOpenConnectionRefusesCallsAfterTheStorageIDChanges(t *testing.T) {
	t.Parallel()
	var storage atomic.Uint64
	storage.Store(5)
	served := 0
	addr := serve(t, ServerConfig{Self: storing(storage.Load)}, &fakeNode{serve: func(context.Context, *Call) { served++ }}, nil)
	c, ctx := meaning(t, 5, addr), within(t, testPatience)
	for _, lane := range []Lane{Writes, ReplicaWrites} {
		storage.Store(5)
		served = 0
		if err := c.Do(ctx, callOf(lane, get("k"))); err != nil {
			t.Fatal(err)
		}
		storage.Store(6)
		call := callOf(lane, get("k"), get("l"))
		if err := c.Do(ctx, call); err != nil {
			t.Fatal(err)
		}
		for _, r := range call.Results {
			if !errors.Is(r.Err, ErrForeign) {
				t.Errorf("lane %d: the result's error is %v, want ErrForeign", lane, r.Err)
			}
		}
		if served != 1 {
			t.Errorf("lane %d: %d calls are served, want 1", lane, served)
		}
	}
}

func TestClientRefusesRepliesFromAnotherStorageID(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"", headerStorage + ": 6\r\n", headerStorage + ": x\r\n"} {
		l := listen(t, "127.0.0.1:0")
		defer l.Close()
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
					io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n"+headerFrom+": server\r\n"+from+"\r\n{}")
				}
				conn.Close()
			}
		}()
		if err := meaning(t, 5, l.Addr().String()).ask(within(t, testPatience), "question", nil, new(any)); !errors.Is(err, ErrForeign) {
			t.Errorf("Ask with the reply header %q = %v, want ErrForeign", from, err)
		}
	}
}
