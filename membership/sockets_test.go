package membership

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// fakeSockets implements sockets in memory, for a synctest bubble. It has no latency.
type fakeSockets struct {
	mu       sync.Mutex // guards bound, lastPort
	bound    map[netip.AddrPort]*fakePort
	lastPort uint16
}

func newFakeSockets() *fakeSockets {
	return &fakeSockets{bound: make(map[netip.AddrPort]*fakePort), lastPort: 10000}
}

func (s *fakeSockets) bind(addr netip.AddrPort) (net.Listener, packetConn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if addr.Port() == 0 {
		s.lastPort++
		addr = netip.AddrPortFrom(addr.Addr(), s.lastPort)
	}
	if s.bound[addr] != nil {
		return nil, nil, syscall.EADDRINUSE
	}
	p := &fakePort{
		sockets: s, addr: addr,
		conns: make(chan net.Conn), packets: make(chan fakePacket, 1024), closed: make(chan struct{}),
	}
	s.bound[addr] = p
	return p, p, nil
}

// find returns the port that is bound at addr, or nil.
func (s *fakeSockets) find(addr netip.AddrPort) *fakePort {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bound[addr]
}

func (s *fakeSockets) dial(ctx context.Context, addr string, _ time.Duration) (net.Conn, error) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	p := s.find(netip.MustParseAddrPort(addr))
	if p == nil {
		return nil, refused
	}
	client, server := bufferedPipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-p.closed:
	case <-ctx.Done():
	}
	client.Close()
	server.Close()
	return nil, refused
}

// bufferedPipe is like [net.Pipe], but a short write does not wait for the reader.
func bufferedPipe() (client, server net.Conn) {
	client, clientSide := net.Pipe()
	server, serverSide := net.Pipe()
	forward := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	go forward(serverSide, clientSide)
	go forward(clientSide, serverSide)
	return client, server
}

// fakePort is both the listener and the packetConn of an address.
type fakePort struct {
	sockets *fakeSockets
	addr    netip.AddrPort
	conns   chan net.Conn
	packets chan fakePacket
	closed  chan struct{}
}

type fakePacket struct {
	from netip.AddrPort
	data []byte
}

func (p *fakePort) Addr() net.Addr { return net.TCPAddrFromAddrPort(p.addr) }

func (p *fakePort) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *fakePort) ReadFromUDPAddrPort(buf []byte) (int, netip.AddrPort, error) {
	select {
	case packet := <-p.packets:
		return copy(buf, packet.data), packet.from, nil
	case <-p.closed:
		return 0, netip.AddrPort{}, net.ErrClosed
	}
}

func (p *fakePort) WriteToUDPAddrPort(data []byte, to netip.AddrPort) (int, error) {
	if p.sockets.find(p.addr) != p {
		return 0, net.ErrClosed
	}
	if target := p.sockets.find(to); target != nil {
		select {
		case target.packets <- fakePacket{from: p.addr, data: bytes.Clone(data)}:
		default: // a full receive buffer drops the packet
		}
	}
	return len(data), nil
}

func (p *fakePort) Close() error {
	p.sockets.mu.Lock()
	defer p.sockets.mu.Unlock()
	if p.sockets.bound[p.addr] == p {
		delete(p.sockets.bound, p.addr)
		close(p.closed)
	}
	return nil
}
