package overload

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
)

// This file finds the connections that skip a listener's queue. Health checks and monitoring are recognized by their
// request. TLS hides that, so the handshakes of any source that takes no part in the storm skip the queue too. That
// reorders no writes, because a client sends none before its handshake has ended.

// quietConnections is the most recent connections that a quiet source has. That is about four per second.
const quietConnections = 8

var (
	probeMethods = []string{"GET", "HEAD", "OPTIONS"}
	// A test in package httpapi checks that probePaths covers its urgent routes.
	probePaths = []string{"/livez", "/readyz", "/startupz", "/ping", "/metrics", "/v1/cluster", "/v1/top", "/v1/slowlog", "/debug/pprof/"}
	pings      = []string{"PING", "ping", "*1\r\n$4\r\nPING", "*1\r\n$4\r\nping"}
)

// IsProbe reports whether a connection's input starts with a health check or a request for monitoring.
func IsProbe(input []byte) bool {
	method, target, _ := bytes.Cut(input, []byte(" "))
	if slices.Contains(probeMethods, string(method)) {
		return hasAnyPrefix(target, probePaths)
	}
	return hasAnyPrefix(input, pings)
}

func hasAnyPrefix(input []byte, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return bytes.HasPrefix(input, []byte(prefix)) })
}

// helloSize returns the size of the TLS ClientHello that starts the input, or 0 if there is none.
func helloSize(input []byte) uint16 {
	const recordStart, sizeOffset = "\x16\x03", 3
	if len(input) < sizeOffset+2 || !bytes.HasPrefix(input, []byte(recordStart)) {
		return 0
	}
	return binary.BigEndian.Uint16(input[sizeOffset:])
}

// source is where connections come from. The size of the ClientHello usually differs between the programs on one host,
// or behind one proxy.
type source struct {
	host      netip.Addr
	helloSize uint16
}

// maySkip counts a new connection, and reports whether it skips the queue. head is the start of its input.
func (q *pendingQueue) maySkip(host netip.Addr, head []byte) bool {
	from := source{host: host, helloSize: helloSize(head)}
	if from.helloSize == 0 {
		return IsProbe(head) && q.probes.take()
	}
	if q.sources == nil {
		q.sources = map[source]int{}
	}
	q.sources[from]++
	return q.sources[from] <= quietConnections && q.quiet.take()
}

// fadeSources halves the count of each source several times.
func (q *pendingQueue) fadeSources(halvings int) {
	for from := range q.sources {
		q.sources[from] >>= halvings
		if q.sources[from] == 0 {
			delete(q.sources, from)
		}
	}
}
