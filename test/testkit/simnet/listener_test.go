package simnet

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
)

func listen(t *testing.T, h *Host, port uint16) net.Listener {
	t.Helper()
	l, err := h.Listen(port)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestPortsOfAHostAreIndependent(t *testing.T) {
	t.Parallel()
	n := New(1)
	a := n.Host("10.0.0.1")
	b := n.Host("10.0.0.2")
	closed := listen(t, b, 80)
	open := listen(t, b, 0)
	if _, err := b.Listen(80); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a second listener on a port: %v", err)
	}
	closed.Close()
	if _, err := a.Dial(t.Context(), "10.0.0.2:80"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial a closed port: %v", err)
	}
	client, err := a.Dial(t.Context(), open.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := open.Accept()
	if err != nil {
		t.Fatal(err)
	}
	from := server.RemoteAddr().(*net.TCPAddr).AddrPort()
	if from.Addr() != a.ip || from.String() != client.LocalAddr().String() {
		t.Errorf("the connection from %v is accepted from %v", client.LocalAddr(), from)
	}
	listen(t, b, 80)
}

func TestBindOpensOnePortForBothProtocols(t *testing.T) {
	t.Parallel()
	h := New(1).Host("10.0.0.1")
	l, socket, err := h.Bind(netip.MustParseAddrPort("0.0.0.0:0"))
	if err != nil {
		t.Fatal(err)
	}
	if udp := socket.(*DatagramSocket).Addr(); udp.String() != l.Addr().String() {
		t.Errorf("TCP is at %v, and UDP at %v", l.Addr(), udp)
	}
	if _, _, err := h.Bind(netip.MustParseAddrPort("10.0.0.2:1")); !errors.Is(err, syscall.EADDRNOTAVAIL) {
		t.Errorf("bind another host's address: %v", err)
	}
	h.Crash()
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept after a crash: %v", err)
	}
	if _, _, err := socket.ReadFromUDPAddrPort(nil); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read after a crash: %v", err)
	}
}
