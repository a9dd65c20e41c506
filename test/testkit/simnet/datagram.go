package simnet

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// The rules for datagrams:
//
//  1. A datagram is dropped if its direction is cut or its size exceeds the MTU, if no socket is bound to
//     its destination, or if that socket's buffer is full. All this is decided when it is sent.
//  2. It is lost with the probability Transit.Loss, and also with the one given to LoseDatagrams.
//  3. Jitter can reorder datagrams. They do not use the uplink.
//  4. A paused host receives its datagrams, and sends those it has written, when it resumes.

// socketBuffer is how many datagrams may be in flight to a socket or unread.
const socketBuffer = 256

// DatagramSocket is a UDP socket. Its methods are those of [net.UDPConn].
type DatagramSocket struct {
	host    *Host
	port    uint16
	closed  bool
	queue   []datagram // is sorted by arrival
	changed signal
}

type datagram struct {
	data    []byte
	from    netip.AddrPort
	arrives time.Time
	heldBy  string // names the sender if it was paused when it wrote the datagram
}

// LoseDatagrams makes one direction lose a share of its datagrams, from 0 to 1, until Heal. Connections
// are not affected.
func (n *Network) LoseDatagrams(from, to string, share float64) {
	n.trace.Event("fault: %.0f%% of the datagrams from %s to %s are lost", 100*share, from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).datagramLoss = share
}

// ListenDatagrams opens a socket on a host that has an IP address. Port 0 means any free port. A crashed
// host gets a socket that is already closed.
func (h *Host) ListenDatagrams(port uint16) (*DatagramSocket, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if port == 0 {
		port = h.ephemeralPort()
	}
	switch {
	case !h.ip.IsValid():
		return nil, &net.OpError{Op: "listen", Net: "udp", Addr: h.addr(port), Err: syscall.EADDRNOTAVAIL}
	case h.socketAt(port) != nil:
		return nil, &net.OpError{Op: "listen", Net: "udp", Addr: h.addr(port), Err: syscall.EADDRINUSE}
	}
	s := &DatagramSocket{host: h, port: port, closed: h.crashed}
	if !s.closed {
		h.sockets = append(h.sockets, s)
	}
	return s, nil
}

// socketAt returns the open socket on a port, or nil.
func (h *Host) socketAt(port uint16) *DatagramSocket {
	for _, s := range h.sockets {
		if s.port == port {
			return s
		}
	}
	return nil
}

// Addr returns the address that the socket is bound to.
func (s *DatagramSocket) Addr() netip.AddrPort { return netip.AddrPortFrom(s.host.ip, s.port) }

// WriteToUDPAddrPort sends a datagram. It never waits, and does not report a loss.
func (s *DatagramSocket) WriteToUDPAddrPort(data []byte, to netip.AddrPort) (int, error) {
	n := s.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.closed {
		return 0, net.ErrClosed
	}
	n.trace.Packet(s.host.name, data)
	target := n.hosts[to.Addr().String()]
	if target == nil {
		return len(data), nil
	}
	receiver := target.socketAt(to.Port())
	l := n.link(s.host.name, target.name)
	if receiver == nil || n.dropsDatagram(l, data) {
		return len(data), nil
	}
	d := datagram{data: slices.Clone(data), from: s.Addr(), arrives: time.Now().Add(n.drawDelay(n.transitOf(l)))}
	if n.paused[s.host.name] {
		d.heldBy = s.host.name
	}
	receiver.enqueue(d)
	return len(data), nil
}

// dropsDatagram decides whether a link loses a datagram.
func (n *Network) dropsDatagram(l *link, data []byte) bool {
	if l.cut != Open || l.exceedsMTU(data) {
		return true
	}
	return n.drawChance(n.transitOf(l).Loss) || n.drawChance(l.datagramLoss)
}

func (s *DatagramSocket) enqueue(d datagram) {
	if len(s.queue) >= socketBuffer {
		return
	}
	at := len(s.queue)
	for at > 0 && d.arrives.Before(s.queue[at-1].arrives) {
		at--
	}
	s.queue = slices.Insert(s.queue, at, d)
	s.changed.notify()
}

// ReadFromUDPAddrPort waits for a datagram, and truncates it to the size of buf.
func (s *DatagramSocket) ReadFromUDPAddrPort(buf []byte) (int, netip.AddrPort, error) {
	n := s.host.net
	for {
		n.mu.Lock()
		if s.closed {
			n.mu.Unlock()
			return 0, netip.AddrPort{}, net.ErrClosed
		}
		d, retryAt := s.dequeue(time.Now())
		if d != nil {
			n.mu.Unlock()
			return copy(buf, d.data), d.from, nil
		}
		changed := s.changed.next()
		n.mu.Unlock()
		_ = sleepUntil(context.Background(), retryAt, changed) // It fails only if its context is done.
	}
}

// dequeue removes and returns the next datagram that can be read. If there is none, it returns when one arrives.
func (s *DatagramSocket) dequeue(now time.Time) (next *datagram, retryAt time.Time) {
	paused := s.host.net.paused
	if paused[s.host.name] {
		return nil, never
	}
	at := slices.IndexFunc(s.queue, func(d datagram) bool { return !paused[d.heldBy] })
	if at < 0 {
		return nil, never
	}
	d := s.queue[at]
	if now.Before(d.arrives) {
		return nil, d.arrives
	}
	s.queue = slices.Delete(s.queue, at, at+1)
	return &d, never
}

// Close closes the socket, and drops the datagrams that it has not read.
func (s *DatagramSocket) Close() error {
	s.host.net.mu.Lock()
	defer s.host.net.mu.Unlock()
	s.close()
	return nil
}

func (s *DatagramSocket) close() {
	s.closed = true
	s.host.sockets = slices.DeleteFunc(s.host.sockets, func(other *DatagramSocket) bool { return other == s })
	s.queue = nil
	s.changed.notify()
}
