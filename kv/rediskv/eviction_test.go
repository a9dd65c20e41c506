package rediskv

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestRefusesEvictionWithConfigDisabled(t *testing.T) {
	t.Parallel()
	server := newServer(t, "--maxmemory-policy", "allkeys-lru", "--rename-command", "CONFIG", "")
	_, err := Open(t.Context(), server.url(), Options{Namespace: "n"})
	if err == nil || !strings.Contains(err.Error(), "allkeys-lru") {
		t.Fatalf("Open = %v, want an error that names the policy", err)
	}
}

func TestDeletesWorkOnFullServerWithVolatilePolicy(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"volatile-lru", "volatile-lfu", "volatile-ttl", "volatile-random"} {
		server := newServer(t, "--maxmemory-policy", policy)
		s := open(t, server.url(), Options{})
		furnish(t, s)
		server.command(t, "CONFIG", "SET", "maxmemory", "1")
		if err := s.Apply(t.Context(), []kv.Entry{{Key: []byte("new"), Version: at(1)}}, nil); !errors.Is(err, kv.ErrFull) {
			t.Errorf("%s: write = %v, want ErrFull", policy, err)
		}
		put(t, s, kv.Entry{Key: []byte("k"), Version: at(2), Deleted: true})
	}
}

func TestLeaseWithoutTTLExcludesAndLapses(t *testing.T) {
	t.Parallel()
	server := newServer(t, "--maxmemory-policy", "volatile-lru")
	open(t, server.url(), Options{Namespace: "live", lease: time.Hour})
	var held *heldError
	if err := timesOut(t, server.url(), Options{Namespace: "live"}, "in use"); !errors.As(err, &held) {
		t.Errorf("second Open = %v, want the lease to be held", err)
	}
	crashed := open(t, server.url(), Options{Namespace: "crashed", lease: 300 * time.Millisecond})
	crashed.lease.stop()
	furnish(t, open(t, server.url(), Options{Namespace: "crashed"}))
}

func TestPolicyChangedWhileOpen(t *testing.T) {
	t.Parallel()
	for _, evicts := range []bool{false, true} {
		t.Run(fmt.Sprint("evicts=", evicts), func(t *testing.T) {
			t.Parallel()
			server := newServer(t)
			s := open(t, server.url(), Options{lease: 600 * time.Millisecond})
			furnish(t, s)
			get := everyCall(s)["Get"]
			server.command(t, "CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
			until(t, "calls name the policy", func() bool {
				err := get()
				return errors.Is(err, kv.ErrUnavailable) && strings.Contains(err.Error(), "allkeys-lfu")
			})
			if evicts {
				server.command(t, "CONFIG", "SET", "maxmemory", "1")
				until(t, "the eviction is noticed", s.eviction.happened.Load)
			}
			server.command(t, "CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction")
			if evicts {
				expectLost(t, s)
			} else {
				until(t, "the store works again", func() bool { return get() == nil })
			}
		})
	}
}

func TestRoomFollowsMaxmemory(t *testing.T) {
	t.Parallel()
	s := open(t, newServer(t, "--maxmemory", "64mb").url(), Options{})
	if free, total := s.Room(); total != 64<<20 || free <= 0 || free >= total {
		t.Errorf("Room = %d, %d; want a total of 64 MiB, partly free", free, total)
	}
}

func TestRecognizesValkeyCluster(t *testing.T) {
	t.Parallel()
	const info = "redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:8.0.1\r\nserver_mode:cluster\r\n"
	for url, accepted := range map[string]bool{"redis://a:1,b:1": true, "redis://a:1": false} {
		target, err := parseURL(url)
		if err != nil {
			t.Fatal(err)
		}
		if err := (&Store{target: target}).checkInfo(info, nil); (err == nil) != accepted {
			t.Errorf("checkInfo for %s = %v; want accepted = %t", url, err, accepted)
		}
	}
}
