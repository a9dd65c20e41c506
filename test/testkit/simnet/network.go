package simnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
)

// Network connects named hosts. Its methods are safe for concurrent use.
type Network struct {
	trace *Trace

	// mu guards the fields below, and everything that they point to. Unexported methods in this package
	// expect the caller to hold it, unless they wait.
	mu         sync.Mutex
	random     *rand.Rand
	transit    Transit // applies to the links that have none of their own
	hosts      map[string]*Host
	links      map[direction]*link
	paused     map[string]bool
	uplinks    map[string]*uplink
	conns      map[*pipe]struct{} // holds a connection until both ends are closed
	dns        dns
	window     int    // see SetWindow
	portsTaken int    // counts the ephemeral ports of all hosts
	changed    signal // is notified when a fault changes
}

// New returns a network without faults.
func New(seed uint64) *Network {
	return &Network{
		trace:   NewTrace(),
		random:  rand.New(rand.NewPCG(seed, 1)),
		hosts:   make(map[string]*Host),
		links:   make(map[direction]*link),
		paused:  make(map[string]bool),
		uplinks: make(map[string]*uplink),
		conns:   make(map[*pipe]struct{}),
		dns:     dns{records: make(map[string][]netip.Addr), resolvers: make(map[string]*resolver)},
		window:  defaultWindow,
	}
}

// Trace returns the trace that records the network's packets and faults.
func (n *Network) Trace() *Trace { return n.trace }

// notifyAll wakes every goroutine that waits for the network, so that it checks the faults again.
func (n *Network) notifyAll() {
	n.changed.notify()
	for _, h := range n.hosts {
		h.notify()
	}
	for p := range n.conns {
		p.notify()
	}
}
