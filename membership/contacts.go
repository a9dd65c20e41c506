package membership

import (
	"bufio"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// contacts remembers how the latest gossip connection to each address ended. It is safe for
// concurrent use.
type contacts struct {
	mu     sync.Mutex // guards latest
	latest map[string]contact
}

// contact is the result of one gossip connection.
type contact struct {
	outcome netdiag.Outcome
	stamp   stamp     // the header of the answer, if the outcome is netdiag.Answered
	probed  time.Time // when the service at the address was last identified, or zero
}

func (c *contacts) set(addr string, result contact) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest == nil {
		c.latest = map[string]contact{}
	}
	c.latest[addr] = result
}

func (c *contacts) get(addr string) contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest[addr]
}

// retain forgets all addresses except the given ones.
func (c *contacts) retain(addrs map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.latest, func(addr string, _ contact) bool { return !addrs[addr] })
}

const (
	// probeTimeout bounds a connection that finds out what listens at an address.
	probeTimeout = 2 * time.Second
	// probeEvery is how long the result of identifyService is cached.
	probeEvery = 30 * time.Second
)

// diagnose records why reading a stream's gossip header failed.
func (s *stream) diagnose(err error) {
	dialed := s.stop != nil
	if protocol, ok := errors.AsType[protocolError](err); ok {
		s.t.gate.incompatible(s.addr, dialed, int(protocol))
		return
	}
	if !dialed || s.t.ctx.Err() != nil {
		return
	}
	result := contact{outcome: netdiag.Silent}
	switch last := s.t.contacts.get(s.addr); {
	case s.name != "", last.outcome == netdiag.Answered:
		// A node has just been at this address, so it is probably stopping or paused.
	case time.Since(last.probed) < probeEvery:
		result = last
	default:
		result = contact{outcome: s.t.identifyService(s.addr), probed: time.Now()}
		if result.outcome == netdiag.Silent && errors.Is(err, errBadStamp) {
			result.outcome = netdiag.OtherService
		}
	}
	s.t.contacts.set(s.addr, result)
}

// identifyService finds out which of a node's other listeners is at addr, because the wrong port is
// the most common mistake in a seed. It sends one HTTP request, which changes nothing on any of them.
func (t *transport) identifyService(addr string) netdiag.Outcome {
	outcome := netdiag.Silent
	t.probe(addr, []byte("GET /healthz HTTP/1.0\r\n\r\n"), func(answer io.Reader) {
		outcome = serviceOf(bufio.NewReader(io.LimitReader(answer, maxAnswer)))
	})
	return outcome
}

// serviceOf identifies the kind of listener from its response to an HTTP request.
func serviceOf(answer *bufio.Reader) netdiag.Outcome {
	first, err := answer.Peek(1)
	if err != nil || first[0] == stampMagic { // It may be a gossip port that was only slow to answer.
		return netdiag.Silent
	}
	if first[0] == '-' {
		return netdiag.RedisPort
	}
	response, err := http.ReadResponse(answer, nil)
	if err != nil {
		return netdiag.OtherService
	}
	defer response.Body.Close()
	switch {
	case response.Header.Get("Thunderdb-Boot") != "":
		return netdiag.PeerPort
	case strings.Contains(response.Status, "requires TLS"):
		return netdiag.TLSPort
	}
	return netdiag.HTTPPort
}

// probe sends a request on a new connection. Unless that fails, it calls read with the answer.
func (t *transport) probe(addr string, request []byte, read func(answer io.Reader)) {
	ctx, cancel := context.WithTimeout(t.ctx, probeTimeout)
	defer cancel()
	conn, err := t.network.Dial(ctx, addr)
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write(request); err == nil {
		read(conn)
	}
}
