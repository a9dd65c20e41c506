package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// routeLog is a transport that records which nodes answered requests on keys, and how many of
// those had to be forwarded.
type routeLog struct {
	http.Transport
	forwarded atomic.Int64
	nodes     sync.Map
	cut       atomic.Pointer[string] // an address that cannot be reached
}

func (l *routeLog) RoundTrip(r *http.Request) (*http.Response, error) {
	if cut := l.cut.Load(); cut != nil && *cut == r.URL.Host {
		return nil, &net.OpError{Op: "dial", Err: net.ErrClosed}
	}
	resp, err := l.Transport.RoundTrip(r)
	if err == nil && strings.HasPrefix(r.URL.Path, "/v1/kv/") {
		node := resp.Header.Get("ThunderDB-Node")
		l.nodes.Store(node, true)
		if node != resp.Header.Get("ThunderDB-Owner") {
			l.forwarded.Add(1)
		}
	}
	return resp, err
}

// useUntil writes and reads rounds of keys, until one round goes to so many nodes with or without forwarding.
func (l *routeLog) useUntil(t *testing.T, db *client.Client, nodes int, forwarding bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for round := 0; ; round++ {
		l.forwarded.Store(0)
		l.nodes.Clear()
		for i := range 40 {
			key, value := fmt.Sprint([]string{"k", "a//b", "\x00"}[i%3], i), fmt.Sprint(round)
			if _, err := db.Put(ctx, key, []byte(value)); err != nil {
				t.Fatalf("round %d, waiting for %d nodes and forwarding=%t: %v", round, nodes, forwarding, err)
			}
			if item, err := db.Get(ctx, key); err != nil || string(item.Value) != value {
				t.Fatalf("round %d: read %q, %v", round, item.Value, err)
			}
		}
		used := 0
		for range l.nodes.Range {
			used++
		}
		if used == nodes && (l.forwarded.Load() > 0) == forwarding {
			return
		}
	}
}

func routingClient(t *testing.T, log *routeLog, addr string) *client.Client {
	t.Helper()
	db, err := client.Options{RouteToOwner: true, RepeatWrites: true, HTTP: &http.Client{Transport: log}}.New(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db
}

func TestOwnerRoutingFollowsTheRing(t *testing.T) {
	t.Parallel()
	n1 := run(t, Config{Name: "n1"})
	join := Cluster{Join: []string{n1.GossipAddr()}}
	run(t, Config{Name: "n2", Cluster: join})
	log := new(routeLog)
	db := routingClient(t, log, n1.HTTPAddr())
	log.useUntil(t, db, 2, false)

	run(t, Config{Name: "n3", Cluster: join})
	log.useUntil(t, db, 3, false)

	log.cut.Store(new(n1.HTTPAddr())) // the only address that the client was given
	log.useUntil(t, db, 2, true)
	log.cut.Store(nil)
	log.useUntil(t, db, 3, false)
}

// Through a tunnel, a member's address can lead to a local node of another cluster.
func TestOwnerRoutingIgnoresAnotherClusterAtAnAdvertisedAddress(t *testing.T) {
	t.Parallel()
	n1, stranger := run(t, Config{Name: "n1"}), run(t, Config{Name: "n2"})
	join := Cluster{Join: []string{n1.GossipAddr()}}
	n2 := run(t, Config{Name: "n2", Cluster: join})
	run(t, Config{Name: "n3", Cluster: join})
	log := &routeLog{Transport: http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == n2.HTTPAddr() {
			addr = stranger.HTTPAddr()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}}
	log.useUntil(t, routingClient(t, log, n1.HTTPAddr()), 2, true)
	for key, err := range stranger.Client().Keys(t.Context(), "") {
		t.Errorf("the other cluster has the key %q (%v)", key.Key, err)
	}
}
