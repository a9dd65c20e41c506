package server

import (
	"errors"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"time"
)

func TestWaitBeforeBootstrap(t *testing.T) {
	t.Parallel()
	const own, other = "10.0.0.1:7946", "10.0.0.2:7946"
	for name, test := range map[string]struct {
		gossip   string
		cluster  Cluster
		seedless bool
		wait     time.Duration
	}{
		"a fixed port":       {own, Cluster{}, true, callWait},
		"a random port":      {"10.0.0.1:0", Cluster{}, false, 0},
		"a new cluster":      {own, Cluster{New: true}, false, 0},
		"its own only seed":  {own, Cluster{Join: []string{own}}, true, foundingWait},
		"another seed":       {own, Cluster{Join: []string{own, other}}, false, foundingWait},
		"an unresolved seed": {own, Cluster{Join: []string{"db"}}, false, foundingWait},
	} {
		i := &instance{seeds: parseAddrs(test.cluster.Join)}
		i.Cluster = test.cluster
		i.bound.gossip = netip.MustParseAddrPort(test.gossip)
		i.announced.gossip = netip.AddrPortFrom(i.bound.gossip.Addr(), 0)
		i.seedless = i.dependsOnCalls()
		if i.seedless != test.seedless || i.foundingWait() != test.wait {
			t.Errorf("%s: seedless is %t and the wait %v, want %t and %v", name, i.seedless, i.foundingWait(), test.seedless, test.wait)
		}
	}
}

func TestRequestsWaitWhileTheNodeListensForACall(t *testing.T) {
	t.Parallel()
	s, err := New(Config{Listen: Listen{Redis: "127.0.0.1:0"}})
	if err != nil {
		t.Fatal(err)
	}
	s.first.seedless = true // as on a fixed port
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
