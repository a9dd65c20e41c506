package demo

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// AddrError reports a listen address that is not a valid host:port.
type AddrError struct{ error }

// anyPort lets the system choose a port on loopback.
const anyPort = "127.0.0.1:0"

// seedAddr returns the first node's gossip address. A demo on the default HTTP port also takes the
// default gossip port, if that is free, so that documented commands can join it.
func seedAddr(http ports) string {
	if http.first != 8080 {
		return anyPort
	}
	seed := ports{"127.0.0.1", 7946}
	if ip := net.ParseIP(http.host).To4(); ip.IsLoopback() {
		seed.host = http.host
	}
	if seed.free(1) != nil {
		return anyPort
	}
	udp, err := net.ListenPacket("udp", seed.of(0))
	if err != nil {
		return anyPort
	}
	_ = udp.Close()
	return seed.of(0)
}

// usualAddr returns the first of a protocol's usual ports, if those are free and the demo has fixed
// HTTP ports. Otherwise it lets the system choose.
func usualAddr(usual, http ports, nodes int) string {
	if http.first == 0 || usual.free(nodes) != nil {
		usual.first = 0
	}
	return usual.of(0)
}

// ports is a range of consecutive ports for one protocol, with one port per node.
type ports struct {
	host  string
	first int // If it is 0, the system chooses each node's port.
}

func newPorts(flag, addr string) (ports, error) {
	host, first, err := socket.SplitAddr(addr)
	if err != nil {
		return ports{}, AddrError{fmt.Errorf("--%s %q: %w", flag, addr, err)}
	}
	return ports{host: host, first: first}, nil
}

// of returns the address of a node.
func (p ports) of(node int) string {
	if p.first != 0 {
		node += p.first
	} else {
		node = 0
	}
	return net.JoinHostPort(p.host, strconv.Itoa(node))
}

// free checks that the ports for the given number of nodes are available, and returns the first listen error.
func (p ports) free(nodes int) error {
	for i := range nodes {
		l, err := net.Listen("tcp", p.of(i))
		if err != nil {
			return err
		}
		_ = l.Close()
	}
	return nil
}

// claim checks that the ports given by --http are available. If they are not, its error suggests a free range.
func (p ports) claim(nodes int) error {
	err := p.free(nodes)
	if err == nil {
		return nil
	}
	if other, none := freePorts(p.host, nodes); none == nil {
		return fmt.Errorf("%w. Try --http %s", err, other.of(0))
	}
	return fmt.Errorf("--http: %w", err)
}

// freePorts finds count consecutive free ports. They lie below the ephemeral range, so that an outgoing
// connection cannot take the port of a killed node before it restarts.
func freePorts(host string, count int) (p ports, err error) {
	for range 100 {
		p = ports{host, 10_000 + rand.IntN(20_000)}
		if err = p.free(count); err == nil {
			return p, nil
		}
	}
	return p, err // The host is probably not a local address.
}
