//go:build !linux

package socket

import "net"

// Listen listens on a TCP address.
func Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
