package server

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/testkit/testenv"
	"github.com/thunderdb/thunderdb/node"
)

// A process whose store takes its time says from its first moment that it lives
// and is not ready, and gives its listeners back.
func TestWhileOpening(t *testing.T) {
	t.Parallel()
	var listeners []net.Listener
	for range 3 {
		l, err := new(Config).listenAt("HTTP", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		listeners = append(listeners, l)
	}
	base := "http://" + listeners[0].Addr().String()
	secret, err := newSecret(Config{Insecure: true})
	if err != nil {
		t.Fatal(err)
	}
	i := instance{start: start{Config: Config{Name: "n1", Logger: hclog.NewNullLogger()}, secret: secret}, http: listeners[0], redis: listeners[1], sentinel: listeners[2]}
	err = i.whileOpening(t.Context(), func() error {
		c, err := net.Dial("tcp", i.sentinel.Addr().String())
		if err != nil {
			return err
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(patience))
		if got, err := io.ReadAll(c); len(got) > 0 || err != nil {
			t.Errorf("the Sentinel port sent %q, %v, want the connection to be closed", got, err)
		}
		for path, want := range map[string]int{
			"/livez": 200, "/readyz": 503, "/v1/kv/k": 503, "/v1/keys": 503, "/v1/cluster": 200, "/v1/ring": 503, "/startupz": 503,
			"/v1/explain/k": 503, "/snapshot": 503, "/get/k": 503, "/ping": 200, "/metrics": 200, "/v1/watch": 503,
		} {
			resp, err := http.Get(base + path)
			if err != nil {
				return err
			}
			body, _ := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if resp.StatusCode != want || want == 503 && !strings.Contains(string(body), "node not ready") {
				t.Errorf("%s: %d %s", path, resp.StatusCode, body)
			}
		}
		for path, body := range map[string]string{"/v1/txn": `{"then":[{"op":"delete","key":"k"}]}`, "/v1/command": `["LMOVE","a","b","LEFT","LEFT"]`} {
			resp, err := http.Post(base+path, "application/json", strings.NewReader(body))
			if err != nil {
				return err
			}
			problem, _ := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if resp.StatusCode != 503 || strings.Contains(string(problem), `"applied"`) {
				t.Errorf("%s: %d %s", path, resp.StatusCode, problem)
			}
		}
		theirs := testenv.NewRedisClient(&redis.Options{Addr: listeners[1].Addr().String()})
		defer theirs.Close()
		for _, args := range [][]any{
			{"ping"}, {"get", "k"}, {"incr", "k"}, {"geoadd", "g", 1, 1, "a"}, {"hexpire", "h", 5, "fields", 1, "a"},
			{"config", "set", "notify-keyspace-events", "KEA"},
		} {
			if got := theirs.Do(t.Context(), args...).Err(); got == nil || !strings.HasPrefix(got.Error(), "LOADING ") {
				t.Errorf("%v is answered %v", args, got)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{newOpening("n1", "memory").Leave(t.Context()), newOpening("n1", "memory").Forget(t.Context(), "n2", true)} {
		if !errors.Is(err, node.ErrNotReady) {
			t.Errorf("who is a member cannot be changed yet, but: %v", err)
		}
	}
	for _, l := range listeners {
		answered := make(chan error, 1)
		go func() {
			c, err := net.Dial("tcp", l.Addr().String())
			if err == nil {
				err = c.Close()
			}
			answered <- err
		}()
		c, err := l.Accept()
		if err != nil {
			t.Fatalf("the listener was not given back: %v", err)
		}
		_ = c.Close()
		if err := <-answered; err != nil {
			t.Error(err)
		}
	}
}

// Idle clients must not take the files that the store is about to open.
func TestConnectionsAreLimitedWhileOpening(t *testing.T) {
	t.Parallel()
	cfg := Config{Name: "n1", Logger: hclog.NewNullLogger(), Insecure: true}
	l, err := cfg.listenAt("HTTP", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	secret, err := newSecret(cfg)
	if err != nil {
		t.Fatal(err)
	}
	i := instance{start: start{Config: cfg, secret: secret, memory: memoryPlan{Connections: 4}}, http: l}
	err = i.whileOpening(t.Context(), func() error {
		closed := make(chan error, 16)
		for range cap(closed) {
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				return err
			}
			defer c.Close()
			c.SetDeadline(time.Now().Add(patience))
			io.WriteString(c, "GET /livez HTTP/1.1\r\nHost: n1\r\n\r\n")
			in := bufio.NewReader(c)
			if _, err := http.ReadResponse(in, nil); err != nil {
				return err
			}
			go func() {
				_, err := io.Copy(io.Discard, in)
				closed <- err
			}()
		}
		return <-closed
	})
	if err != nil {
		t.Errorf("got %v, want all clients served and an idle one disconnected", err)
	}
}
