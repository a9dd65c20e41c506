package simnet

import (
	"errors"
	"net"
	"net/netip"
	"strconv"
)

// ErrCrashed is returned to the goroutines that remain of a crashed host.
var ErrCrashed = errors.New("simnet: this process was killed")

// Ephemeral ports are taken from this range in turn.
const (
	firstEphemeralPort = 32768
	ephemeralPorts     = 28000
)

// Host is one process on the network. A later process of the same name is another Host, with the same faults.
type Host struct {
	net       *Network
	name      string
	ip        netip.Addr // is invalid unless the name is an IP address
	crashed   bool
	listeners []*listener
	sockets   []*DatagramSocket
}

// Host returns a new host, which replaces the previous one of that name. If the name is an IP address, the
// host can send datagrams, and the addresses of its listeners and connections have the type *net.TCPAddr.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{net: n, name: name}
	if ip, err := netip.ParseAddr(name); err == nil {
		h.ip = ip
	}
	n.hosts[name] = h
	return h
}

// Crash kills the host. Its connections are reset, its listeners and sockets are closed, and its dials fail.
func (h *Host) Crash() {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	h.crashed = true
	for p := range n.conns {
		if p.client.host == h || p.server.host == h {
			p.reset()
		}
	}
	for len(h.listeners) > 0 {
		h.listeners[0].close()
	}
	for len(h.sockets) > 0 {
		h.sockets[0].close()
	}
	n.changed.notify()
}

func (h *Host) notify() {
	for _, l := range h.listeners {
		l.changed.notify()
	}
	for _, s := range h.sockets {
		s.changed.notify()
	}
}

// ephemeralPort returns a port on which the host has neither a listener nor a socket.
func (h *Host) ephemeralPort() uint16 {
	for {
		port := uint16(firstEphemeralPort + h.net.portsTaken%ephemeralPorts)
		h.net.portsTaken++
		if h.listenerAt(port) == nil && h.socketAt(port) == nil {
			return port
		}
	}
}

// addr returns the address of one of the host's ports.
func (h *Host) addr(port uint16) net.Addr {
	if h.ip.IsValid() {
		return net.TCPAddrFromAddrPort(netip.AddrPortFrom(h.ip, port))
	}
	return namedAddr(net.JoinHostPort(h.name, strconv.Itoa(int(port))))
}

// namedAddr is the host:port of a host that has no IP address.
type namedAddr string

// Network implements net.Addr.
func (namedAddr) Network() string { return "simnet" }

// String implements net.Addr.
func (a namedAddr) String() string { return string(a) }
