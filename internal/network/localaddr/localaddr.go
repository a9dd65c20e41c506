// Package localaddr finds the address of this machine by which other machines most likely reach it.
// It consults the interfaces and the routing table, and sends no packets.
package localaddr

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// Machine is a snapshot of a machine's addresses, with access to its routes.
type Machine struct {
	// Prefixes are the addresses of the interfaces, with the lengths of their subnets.
	Prefixes []netip.Prefix
	// Source returns the local address of a connection to target, or false if there is no route.
	Source func(target netip.Addr) (netip.Addr, bool)
}

// This returns the machine that the process runs on.
func This() (Machine, error) {
	m := Machine{Source: source}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return m, fmt.Errorf("list the network interfaces: %w", err)
	}
	for _, addr := range addrs {
		if prefix, err := netip.ParsePrefix(addr.String()); err == nil {
			m.Prefixes = append(m.Prefixes, prefix)
		}
	}
	return m, nil
}

// source connects a UDP socket, which makes the kernel choose a route without sending anything.
func source(target netip.Addr) (netip.Addr, bool) {
	const anyPort = 9
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(target, anyPort)))
	if err != nil {
		return netip.Addr{}, false
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), true
}

// Has reports whether ip is an address of the machine.
func (m Machine) Has(ip netip.Addr) bool {
	ip = ip.WithZone("")
	return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(m.Prefixes, func(p netip.Prefix) bool { return p.Addr() == ip })
}

// evidence is how strongly a target suggests a local address. Lower is stronger.
type evidence int

const (
	sameSubnet evidence = iota // the target is a neighbor of that address
	listed                     // the target is that address, so others know the machine by it
	routed                     // the route to the target starts there, which may only be the default route
)

// Toward returns the local address that best routes to the targets, which may include addresses of
// this machine. It returns false if only loopback or link-local addresses do.
func (m Machine) Toward(targets []netip.Addr) (netip.Addr, bool) {
	type candidate struct {
		ip netip.Addr
		by evidence
	}
	var candidates []candidate
	votes := map[candidate]int{}
	for _, target := range targets {
		ip, by := m.suggestion(target)
		if ip.IsGlobalUnicast() {
			candidates = append(candidates, candidate{ip, by})
			votes[candidate{ip, by}]++
		}
	}
	if len(candidates) == 0 {
		return netip.Addr{}, false
	}
	best := slices.MinFunc(candidates, func(a, b candidate) int {
		// IPv4 comes first, as it does when a node resolves a name.
		return cmp.Or(cmp.Compare(a.ip.BitLen(), b.ip.BitLen()), cmp.Compare(a.by, b.by), cmp.Compare(votes[b], votes[a]), a.ip.Compare(b.ip))
	})
	return best.ip, true
}

// suggestion returns the local address that a target suggests, or the zero address.
func (m Machine) suggestion(target netip.Addr) (netip.Addr, evidence) {
	if m.Has(target) {
		return target, listed
	}
	ip, ok := m.Source(target)
	if !ok {
		return netip.Addr{}, routed
	}
	if slices.ContainsFunc(m.Prefixes, func(p netip.Prefix) bool { return p.Addr() == ip && p.Contains(target) }) {
		return ip, sameSubnet
	}
	return ip, routed
}
