package simnet

import (
	"errors"
	"net"
	"net/netip"
	"syscall"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

var _ socket.Network = (*Host)(nil)

// Bind implements [socket.Network]. The address must be the host's own or unspecified.
func (h *Host) Bind(addr netip.AddrPort) (net.Listener, socket.PacketConn, error) {
	if addr.Addr() != h.ip && !addr.Addr().IsUnspecified() {
		return nil, nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(addr), Err: syscall.EADDRNOTAVAIL}
	}
	socket, err := h.ListenDatagrams(addr.Port())
	if err != nil {
		return nil, nil, err
	}
	l, err := h.Listen(socket.port)
	if err != nil {
		return nil, nil, errors.Join(err, socket.Close())
	}
	return l, socket, nil
}
