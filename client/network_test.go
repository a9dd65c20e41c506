package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// slowRequest is how long the nodes of a network take for the key "slow".
const slowRequest = 5 * time.Second

// network has the fake nodes a, b and c, and the host app for their clients. Node a owns all keys.
type network struct {
	*simnet.Network
	t         *testing.T
	transport *http.Transport

	mu         sync.Mutex       // guards the fields below
	served     map[string]int   // by node and path, such as "a/livez"
	overloaded string           // the names of the nodes that reject requests on keys
	livez      http.HandlerFunc // if not nil, serves /livez in place of the nodes
}

// onNetwork runs a parallel test on a fake clock.
func onNetwork(t *testing.T, test func(*testing.T, *network)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &network{Network: simnet.New(1), t: t, served: map[string]int{}}
		n.TransitAll(simnet.Transit{Delay: time.Millisecond})
		app := n.Host("app")
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			return app.Dial(ctx, addr)
		}
		n.transport = &http.Transport{DialContext: dial, TLSHandshakeTimeout: 3 * time.Second}
		t.Cleanup(func() { time.Sleep(time.Minute) }) // The last packets arrive.
		for _, name := range []string{"a", "b", "c"} {
			n.startNode(name)
		}
		t.Cleanup(n.repair)
		test(t, n)
	})
}

func (n *network) startNode(name string) {
	listener, err := n.Host(name).Listen(80)
	if err != nil {
		n.t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { n.serve(name, w, r) })}
	go server.Serve(listener)
	n.t.Cleanup(func() { server.Close() })
}

func (n *network) serve(name string, w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	n.served[name+r.URL.Path]++
	overloaded := strings.Contains(n.overloaded, name)
	livez := n.livez
	n.mu.Unlock()
	if livez != nil && r.URL.Path == "/livez" {
		livez(w, r)
		return
	}
	w.Header().Set("ThunderDB-Node", name)
	if overloaded && r.URL.Path != "/livez" {
		refuse(w, "overloaded", "")
		return
	}
	switch r.URL.Path {
	case "/v1/kv/slow":
		sleep.For(r.Context(), slowRequest)
	case "/v1/ring":
		members := []client.RingMember{{Name: "a", HTTP: "a"}, {Name: "b", HTTP: "b"}, {Name: "c", HTTP: "c"}}
		json.NewEncoder(w).Encode(client.Ring{Members: members, Table: [][]int{{0}}})
	case "/v1/bulk":
		io.Copy(io.Discard, r.Body)
		io.WriteString(w, `{"done":true}`)
	case "/v1/watch": // The cursor lists the nodes that have served the watch.
		w.Header().Set("Content-Type", "text/event-stream")
		for r.Context().Err() == nil {
			fmt.Fprintf(w, "event: progress\nid: %s\n\n", r.FormValue("cursor")+name)
			http.NewResponseController(w).Flush()
			sleep.For(r.Context(), 5*time.Second)
		}
	}
}

// client returns a client of the nodes whose names are in a string.
func (n *network) client(o client.Options, names string) *client.Client {
	if o.HTTP == nil {
		o.HTTP = &http.Client{Transport: n.transport}
	}
	return newClient(n.t, o, strings.Split(names, "")...)
}

// count returns how many requests for a node and path have arrived.
func (n *network) count(target string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.served[target]
}

func (n *network) overload(names string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.overloaded = names
}

func (n *network) powerOff(name string) { n.Partition(simnet.Stall, []string{"app"}, []string{name}) }

// repair ends all cuts, and a pause of node a.
func (n *network) repair() {
	n.Heal()
	n.Resume("a")
}

// within returns a context with a time limit.
func (n *network) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(n.t.Context(), limit)
	n.t.Cleanup(cancel)
	return ctx
}

// write puts a key every 100 ms for a period, one request at a time, and returns the errors.
func (n *network) write(c *client.Client, key string, period, limit time.Duration) (errs []error) {
	for began := time.Now(); time.Since(began) < period; time.Sleep(100 * time.Millisecond) {
		if _, err := c.Put(n.within(limit), key, []byte("v")); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}
