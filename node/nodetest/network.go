package nodetest

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// This file is the public part of package simnet. Its types are not aliases, so that
// the rest of simnet does not become public API.

// Cut is how one direction between two hosts fails.
type Cut int

// The kinds of cut.
const (
	// Open means that the direction works.
	Open = Cut(simnet.Open)
	// Stall silently drops every packet. The bytes of a connection that is still open arrive after Heal.
	Stall = Cut(simnet.Stall)
	// Break resets connections, and refuses new ones.
	Break = Cut(simnet.Break)
)

// Transit is the latency and loss of one direction.
type Transit struct {
	// Delay is how long a packet travels, and Jitter is how much longer it may take. The bytes of a
	// connection always arrive in order.
	Delay, Jitter time.Duration
	// Loss is the share of packets that are lost, from 0 to 1. A connection retransmits them with
	// exponential backoff, and breaks after six losses in a row.
	Loss float64
}

// errCrashed is returned to the goroutines that remain of a killed process.
var errCrashed = simnet.ErrCrashed

// Network is an in-memory network between named hosts. A fault applies to a host or to one direction
// between two hosts, and affects both open and future connections until it is removed. Its methods are
// safe for concurrent use.
type Network struct {
	sim   *simnet.Network
	trace *simnet.Trace
}

// NewNetwork returns a network without faults.
func NewNetwork(seed uint64) *Network {
	sim := simnet.New(seed)
	return &Network{sim: sim, trace: sim.Trace()}
}

// Cut makes one direction fail.
func (n *Network) Cut(from, to string, kind Cut) { n.sim.Cut(from, to, simnet.Cut(kind)) }

// RefuseDials resets the connections that one host has opened to another, and refuses new ones
// until Heal, as a firewall rule would. Gossip and connections opened the other way keep working.
func (n *Network) RefuseDials(from, to string) { n.sim.RefuseDials(from, to) }

// StallDials silently drops the packets of the connections that one host opens to another, until Heal.
func (n *Network) StallDials(from, to string) { n.sim.StallDials(from, to) }

// LimitPackets makes one direction lose every write that exceeds the given size, as a path with a smaller MTU
// does. The connection then stalls until the limit is removed by passing 0.
func (n *Network) LimitPackets(from, to string, bytes int) { n.sim.LimitPackets(from, to, bytes) }

// LimitUplink limits what a host sends on all its connections together, in bytes per second.
// 0 removes the limit. Gossip is not affected.
func (n *Network) LimitUplink(name string, rate int) { n.sim.LimitUplink(name, rate) }

// Partition cuts both directions between hosts of different groups. Earlier cuts remain.
func (n *Network) Partition(kind Cut, groups ...[]string) {
	n.sim.Partition(simnet.Cut(kind), groups...)
}

// Heal removes all cuts, firewall rules and packet limits.
func (n *Network) Heal() { n.sim.Heal() }

// Transit sets the latency and loss of one direction.
func (n *Network) Transit(from, to string, t Transit) { n.sim.Transit(from, to, simnet.Transit(t)) }

// TransitAll sets the latency and loss of all directions, including those of future hosts.
func (n *Network) TransitAll(t Transit) { n.sim.TransitAll(simnet.Transit(t)) }

// Pause stops a host as SIGSTOP stops a process: it reads and writes nothing. Its connections stay
// open, and new ones are established.
func (n *Network) Pause(name string) { n.sim.Pause(name) }

// Resume ends a pause.
func (n *Network) Resume(name string) { n.sim.Resume(name) }

// Paused reports whether a host is paused.
func (n *Network) Paused(name string) bool { return n.sim.Paused(name) }

// Reaches reports whether packets travel both ways between two hosts, neither of which is paused.
func (n *Network) Reaches(a, b string) bool { return n.sim.Reaches(a, b) }

// Sent returns how many bytes all hosts have written to their connections.
func (n *Network) Sent() (bytes int) { return n.sim.Sent() }

// awaitRunning waits until a host is not paused, or returns the error of ctx.
func (n *Network) awaitRunning(ctx context.Context, name string) error {
	return n.sim.AwaitRunning(ctx, name)
}

// port is the port of the listener that [Host.Listen] opens.
const port = 1

// Host is one process on the network. A later process of the same name is another Host, with the same faults.
type Host struct {
	sim *simnet.Host

	mu       sync.Mutex // guards listener
	listener net.Listener
}

// Host returns a new host. The previous one of that name must have crashed or closed its listener.
func (n *Network) Host(name string) *Host { return &Host{sim: n.sim.Host(name)} }

// Addr returns the host:port of the listener of the host with that name.
func Addr(name string) string { return net.JoinHostPort(name, strconv.Itoa(port)) }

// Crash kills the host. Its connections are reset, its listener is closed, and its dials fail.
func (h *Host) Crash() { h.sim.Crash() }

// Listen opens the host's listener, or returns it if it is open.
func (h *Host) Listen() net.Listener {
	h.mu.Lock()
	defer h.mu.Unlock()
	if opened, err := h.sim.Listen(port); err == nil { // It fails only if the listener is open.
		h.listener = opened
	}
	return h.listener
}

// Dial connects to an address that [Addr] has returned. It fails at once if the connection is refused,
// and waits for a silent host until ctx is done.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) { return h.sim.Dial(ctx, addr) }
