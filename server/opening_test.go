package server

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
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
			"/livez": 200, "/readyz": 503, "/v1/cluster": 200, "/v1/ring": 503, "/startupz": 503, "/ping": 200, "/metrics": 200,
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
		expectHTTPNotReady(t, i.http.Addr().String(), requestsForData())
		expectHTTPNotReady(t, i.http.Addr().String(), []httpRequest{
			{"GET /v1/explain/k", ""},
			{"POST /v1/cluster/leave", ""},
			{"POST /v1/cluster/forget/n2?force=true", ""},
			{"POST /v1/cluster/recover", ""},
			{"POST /v1/cluster/cancel", ""},
			{"GET /v1/cluster/replicas/2", ""},
			{"POST /v1/cluster/replicas/2", ""},
			{"GET /v1/cluster/layout/grouped", ""},
			{"POST /v1/cluster/layout/grouped", ""},
			{"GET /v1/cluster/plan?replicas=2", ""},
		})
		expectRedisLoading(t, i.redis.Addr().String())
		return nil
	})
	if err != nil {
		t.Fatal(err)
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
