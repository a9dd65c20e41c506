package server

import (
	"errors"
	"net/http"
	"net/netip"
	"sync"
	"testing"
)

func TestOnlyAFixedGossipPortCanBeCalled(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ bound, announced, want string }{
		"a fixed port":              {"0.0.0.0:7946", "10.0.0.1:0", "10.0.0.1:7946"},
		"an advertised port":        {"0.0.0.0:7946", "10.0.0.1:17946", "10.0.0.1:17946"},
		"a random port":             {"0.0.0.0:0", "10.0.0.1:0", "10.0.0.1:0"},
		"an advertised random port": {"0.0.0.0:0", "10.0.0.1:17946", "10.0.0.1:0"},
	} {
		var i instance
		i.bound.gossip = netip.MustParseAddrPort(test.bound)
		i.announced.gossip = netip.MustParseAddrPort(test.announced)
		if got := i.fixedGossipAddr().String(); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestRequestsWaitWhileTheNodeListensForACall(t *testing.T) {
	t.Parallel()
	s, err := New(Config{Listen: Listen{Redis: "127.0.0.1:0"}})
	if err != nil {
		t.Fatal(err)
	}
	s.first.join.Seedless = true // as on a fixed port
	runUntil(t, s)
	eventually(t, func() error {
		if err := s.Ready(); errors.Is(err, errNotRunning) {
			return err
		}
		return nil
	})
	var clients sync.WaitGroup
	clients.Go(func() { wantHTTP(t, s, http.MethodPut, "/v1/kv/a", "v", http.StatusCreated, "") })
	clients.Go(func() { wantReplies(t, s.RedisAddr(), map[string]string{"RPUSH b v": ":1"}) })
	mustCommand(t, s, "EVAL", "return redis.call('incr', KEYS[1])", "1", "c")
	clients.Wait()
}
