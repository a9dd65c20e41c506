package socket

import (
	"context"
	"net"
	"net/netip"
)

// The code in gossipnet*.go is the network as package membership uses it: sockets and DNS. Code in this module can
// replace it with a simulated one, and users of membership cannot.

// Network is the network of one machine. Its methods are safe for concurrent use.
type Network interface {
	// Bind opens TCP and UDP on one port. The listener's address is a *net.TCPAddr.
	Bind(addr netip.AddrPort) (net.Listener, PacketConn, error)
	// Dial opens a TCP connection to an ip:port. ctx limits only the dial.
	Dial(ctx context.Context, addr string) (net.Conn, error)
	// Lookup returns the addresses of a DNS name, or the address itself if host is one.
	Lookup(ctx context.Context, host string) ([]netip.Addr, error)
}

// PacketConn is the part of [net.UDPConn] that gossip uses.
type PacketConn interface {
	ReadFromUDPAddrPort(buf []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(packet []byte, to netip.AddrPort) (int, error)
	Close() error
}

// NetworkSetting selects a network. It has no exported fields or methods, so a public struct can embed it under
// an unexported alias without changing its API.
type NetworkSetting struct {
	network Network
}

func (s *NetworkSetting) setting() *NetworkSetting { return s }

// NetworkConfig is a pointer to a struct that embeds a NetworkSetting, such as *membership.Config.
type NetworkConfig interface {
	setting() *NetworkSetting
}

// SetNetwork selects the network of a configuration.
func SetNetwork(cfg NetworkConfig, network Network) { cfg.setting().network = network }

// NetworkOf returns the network of a configuration, which is [SystemNetwork] unless SetNetwork has selected another.
func NetworkOf(cfg NetworkConfig) Network {
	if network := cfg.setting().network; network != nil {
		return network
	}
	return SystemNetwork{}
}
