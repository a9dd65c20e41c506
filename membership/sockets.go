package membership

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

// sockets opens the sockets of a transport. Tests replace it to run pools on a fake clock.
type sockets interface {
	// bind opens TCP and UDP on one port. The listener's address is a *net.TCPAddr.
	bind(addr netip.AddrPort) (net.Listener, packetConn, error)
	// dial opens a TCP connection.
	dial(ctx context.Context, addr string, timeout time.Duration) (net.Conn, error)
}

// packetConn is the part of [net.UDPConn] that a transport uses.
type packetConn interface {
	ReadFromUDPAddrPort(buf []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(packet []byte, to netip.AddrPort) (int, error)
	Close() error
}

// systemSockets implements sockets with those of the operating system.
type systemSockets struct{}

// bind tries a few ports for port 0, since one that is free for TCP may be taken for UDP.
func (systemSockets) bind(addr netip.AddrPort) (net.Listener, packetConn, error) {
	const tries = 10
	for try := 1; ; try++ {
		tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(addr))
		if err != nil {
			return nil, nil, err
		}
		port := tcp.Addr().(*net.TCPAddr).AddrPort().Port()
		udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr.Addr(), port)))
		if err == nil {
			return tcp, udp, nil
		}
		err = errors.Join(err, tcp.Close())
		if addr.Port() != 0 || try == tries {
			return nil, nil, err
		}
	}
}

func (systemSockets) dial(ctx context.Context, addr string, timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Timeout: timeout}
	return dialer.DialContext(ctx, "tcp", addr)
}
