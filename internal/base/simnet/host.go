package simnet

import (
	"errors"
	"net"
)

// port is the port of a host's only listener.
const port = "1"

// ErrCrashed is returned to the goroutines that remain of a crashed host.
var ErrCrashed = errors.New("simnet: this process was killed")

// Host is one process on the network. A later process of the same name is another Host, with the same faults.
type Host struct {
	net       *Network
	name      string
	listening bool
	crashed   bool
	queue     []*conn // holds the connections that are not accepted yet
	changed   signal
}

// Host returns a new host. The previous one of that name must have crashed or closed its listener.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{net: n, name: name}
	n.hosts[name] = h
	return h
}

// Crash kills the host. Its connections are reset, its listener is closed, and its dials fail.
func (h *Host) Crash() {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	h.crashed = true
	h.listening = false
	for p := range n.conns {
		if p.client.host == h || p.server.host == h {
			p.reset()
		}
	}
	h.queue = nil
	h.changed.notify()
	n.changed.notify()
}

// Addr returns the host:port of the listener of the host with that name.
func Addr(name string) string { return net.JoinHostPort(name, port) }

// address is a host:port.
type address string

// Network implements net.Addr.
func (address) Network() string { return "simnet" }

// String implements net.Addr.
func (a address) String() string { return string(a) }
