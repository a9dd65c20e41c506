//go:build !linux

package socket

import "net"

// Listen listens on a TCP address.
func Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

// SetBacklog does nothing on this system.
func (DirectListener) SetBacklog(int) {}

// Backlog returns 0 on this system.
func (DirectListener) Backlog() int { return 0 }

// AcceptPending accepts nothing on this system.
func (DirectListener) AcceptPending(int) ([]Pending, error) { return nil, nil }
