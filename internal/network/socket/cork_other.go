//go:build !linux

package socket

import "net"

// Cork does nothing on this system.
func Cork(*net.TCPConn) {}
