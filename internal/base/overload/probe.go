package overload

import (
	"bytes"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
)

// This file finds the connections that skip a listener's queue. Health checks and monitoring are recognized by their
// request. TLS hides that, so any source that takes no part in the storm skips the queue too.

// quietConnections is the most recent connections that a quiet source has. That is about four per second.
const quietConnections = 8

var (
	probeMethods = []string{"GET", "HEAD", "OPTIONS"}
	// A test in package httpapi checks that probePaths covers its urgent routes.
	probePaths = []string{"/livez", "/readyz", "/startupz", "/ping", "/metrics", "/v1/cluster", "/v1/top", "/v1/slowlog"}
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

// sources counts the recent connections of each source.
type sources map[source]int

// add counts a connection, and reports whether its source is quiet. share is that of the throttle, whose ignored
// attempts count too.
func (s sources) add(from source, share float64) (quiet bool) {
	if s[from] < quietConnections {
		s[from]++
		return true
	}
	s[from] += int(1 / share)
	return false
}

// busyHosts returns the hosts of the sources that are not quiet, starting with the busiest.
func (s sources) busyHosts() []netip.Addr {
	counts := map[netip.Addr]int{}
	for from, count := range s {
		if count > quietConnections {
			counts[from.host] += count
		}
	}
	return slices.SortedFunc(maps.Keys(counts), func(a, b netip.Addr) int { return counts[b] - counts[a] })
}

func (s sources) halve(times int) {
	for from := range s {
		s[from] >>= times
		if s[from] == 0 {
			delete(s, from)
		}
	}
}
