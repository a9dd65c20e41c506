package client_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

// In these tests every name that is not in /etc/hosts has the addresses 127.0.0.11, 127.0.0.12 and 127.0.0.13.
func init() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go answerLookup(far)
		return near, nil
	}}
}

func answerLookup(conn net.Conn) {
	defer conn.Close()
	var size uint16
	binary.Read(conn, binary.BigEndian, &size)
	query, _ := io.ReadAll(io.LimitReader(conn, int64(size)))
	var m dnsmessage.Message
	if m.Unpack(query) != nil {
		return
	}
	m.Response = true
	m.Authoritative = true
	for host := byte(11); host <= 13 && m.Questions[0].Type == dnsmessage.TypeA; host++ {
		header := dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET}
		m.Answers = append(m.Answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, host}}})
	}
	reply, _ := m.Pack()
	conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
}

// namedNode is one of three fake nodes that share a name and a port.
type namedNode struct {
	server   *http.Server
	frozen   atomic.Bool
	isolated atomic.Bool // It has no majority.
	accepted atomic.Int32
	writes   atomic.Int32
	gate     sync.WaitGroup // Reads of the key "gate" wait for each other.
}

func (n *namedNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet {
		n.writes.Add(1)
	}
	io.Copy(io.Discard, r.Body)
	if r.URL.Path == "/v1/watch" {
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "event: progress\n\n")
		http.NewResponseController(w).Flush()
	}
	isDropped := r.URL.Path == "/livez" // as by some gateways
	if n.frozen.Load() || isDropped || r.URL.Path == "/v1/watch" {
		<-r.Context().Done()
		return
	}
	if n.isolated.Load() {
		refuse(w, "unavailable", "")
		return
	}
	if r.URL.Path == "/v1/kv/gate" {
		n.gate.Done()
		n.gate.Wait()
	}
	io.WriteString(w, r.Host)
}

// listenOnOnePort listens at the three addresses of a name.
func listenOnOnePort() (listeners []net.Listener, port string) {
	port = "0"
	for len(listeners) < 3 {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:%s", 11+len(listeners), port))
		if err != nil {
			for _, l := range listeners {
				l.Close()
			}
			return listenOnOnePort()
		}
		_, port, _ = net.SplitHostPort(l.Addr().String())
		listeners = append(listeners, l)
	}
	return listeners, port
}

func startNamedNodes(t *testing.T) (nodes []*namedNode, addr string) {
	listeners, port := listenOnOnePort()
	for _, l := range listeners {
		n := new(namedNode)
		n.server = &http.Server{Handler: n, ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				n.accepted.Add(1)
			}
		}}
		go n.server.Serve(l)
		t.Cleanup(func() { n.server.Close() })
		nodes = append(nodes, n)
	}
	return nodes, "db.test:" + port
}

// impatient gives up an attempt soon, and has enough of them for a slow machine.
var impatient = client.Options{Timeout: 300 * time.Millisecond, Tries: 20}

func TestReadPassesSilentAddressesOfAName(t *testing.T) {
	t.Parallel()
	nodes, addr := startNamedNodes(t)
	nodes[0].frozen.Store(true)
	nodes[1].frozen.Store(true)
	c := newClient(t, impatient, addr)
	if item, err := c.Get(t.Context(), "k"); err != nil || string(item.Value) != addr {
		t.Fatalf("got %+v, %v; want an answer to the host %s", item, err, addr)
	}

	// An avoided address is still better than none.
	nodes[1].frozen.Store(false)
	nodes[2].server.Close()
	if _, err := c.Get(t.Context(), "k"); err != nil {
		t.Fatal(err)
	}
}

func TestPooledConnectionsToASilentAddressAreDropped(t *testing.T) {
	t.Parallel()
	const pooled = 8
	nodes, addr := startNamedNodes(t)
	c := newClient(t, client.Options{}, addr)
	nodes[0].gate.Add(pooled)
	var reads sync.WaitGroup
	for range pooled {
		reads.Go(func() { c.Get(t.Context(), "gate") })
	}
	reads.Wait()

	nodes[0].frozen.Store(true)
	for nodes[0].writes.Load() == 0 {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		c.Put(ctx, "k", nil)
		cancel()
		if nodes[1].writes.Load()+nodes[2].writes.Load() > 0 {
			break
		}
	}
	if _, err := c.Put(t.Context(), "k", nil); err != nil || nodes[0].writes.Load() > 1 {
		t.Errorf("got %v after %d writes to the frozen node, want at most one", err, nodes[0].writes.Load())
	}
}

func TestFirstWriteOfACommandPassesASilentAddress(t *testing.T) {
	t.Parallel()
	nodes, addr := startNamedNodes(t)
	nodes[0].frozen.Store(true)
	_, err := newClient(t, impatient, addr).Put(nodehttp.WithPingFirst(t.Context()), "k", nil)
	if nodes[0].writes.Load() > 0 {
		t.Errorf("the write went to the frozen node, and returned %v", err)
	}
}

func TestHandshakeThatHangsMovesToAnotherAddress(t *testing.T) {
	t.Parallel()
	listeners, port := listenOnOnePort()
	for _, l := range listeners {
		defer l.Close()
	}
	plain := &http.Server{} // It makes a handshake fail with an error of its own.
	go plain.Serve(listeners[1])
	defer plain.Close()
	opts := impatient
	opts.TLS = &tls.Config{}
	opts.Tries = 1
	c := newClient(t, opts, "db.test:"+port)
	var err error
	for range impatient.Tries {
		if _, err = c.Get(t.Context(), "k"); errors.Is(err, http.ErrSchemeMismatch) {
			return
		}
	}
	t.Errorf("no attempt has reached the second address: %v", err)
}

func TestLeaveAndOwnTransportsStayAtTheFirstAddress(t *testing.T) {
	t.Parallel()
	nodes, addr := startNamedNodes(t)
	nodes[0].frozen.Store(true)
	opts := client.Options{Timeout: 100 * time.Millisecond, Tries: 3}
	_, leaveErr := newClient(t, opts, addr).Leave(t.Context())
	opts.HTTP = &http.Client{Transport: &http.Transport{}}
	_, getErr := newClient(t, opts, addr).Get(t.Context(), "k")
	for _, err := range []error{leaveErr, getErr} {
		if err == nil || !strings.Contains(err.Error(), "no answer") {
			t.Errorf("got %v, want a timeout", err)
		}
	}
	if others := nodes[1].accepted.Load() + nodes[2].accepted.Load(); others > 0 {
		t.Errorf("the other addresses got %d connections", others)
	}
}

func TestWriteLeavesAnAddressWithoutAMajority(t *testing.T) {
	t.Parallel()
	nodes, addr := startNamedNodes(t)
	nodes[0].isolated.Store(true)
	if _, err := newClient(t, client.Options{}, addr).Put(t.Context(), "k", nil); err != nil {
		t.Error(err)
	}
}

func TestHealthyAddressIsKeptAfterAWatchAndAGreeting(t *testing.T) {
	t.Parallel()
	nodes, addr := startNamedNodes(t)
	c := newClient(t, client.Options{}, addr)
	if _, err := c.Put(nodehttp.WithPingFirst(t.Context()), "k", nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	hasStarted := false
	for _, err := range c.Watch(ctx, client.WatchOptions{Key: "k"}) {
		hasStarted = hasStarted || err == nil
	}
	_, err := c.Put(t.Context(), "k", nil)
	if err != nil || hasStarted && nodes[0].writes.Load() != 2 {
		t.Errorf("got %v, and %d of 2 writes at the first address", err, nodes[0].writes.Load())
	}
}

func TestCallsLeaveTheAddressesOfAMinority(t *testing.T) {
	t.Parallel()
	for name, call := range lateFailingCalls {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listeners, port := listenOnOnePort()
			for i, node := range []http.HandlerFunc{minorityNode, minorityNode, majorityNode} {
				server := &http.Server{Handler: node}
				go server.Serve(listeners[i])
				t.Cleanup(func() { server.Close() })
			}
			call(t, newClient(t, client.Options{}, "db.test:"+port))
		})
	}
}
