package socket

import (
	"context"
	"errors"
	"net"
	"net/netip"
)

// SystemNetwork is the operating system's network.
type SystemNetwork struct{}

// Bind implements Network. For port 0 it tries a few ports, because one that is free for TCP may be taken for UDP.
func (SystemNetwork) Bind(addr netip.AddrPort) (net.Listener, PacketConn, error) {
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

// Dial implements Network.
func (SystemNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var dialer net.Dialer
	return dialer.DialContext(ctx, "tcp", addr)
}

// Lookup implements Network.
func (SystemNetwork) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}
