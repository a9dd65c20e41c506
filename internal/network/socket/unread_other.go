//go:build !linux

package socket

import "net"

// Unread returns how many received bytes wait in the kernel, or 0 if that is unknown.
func Unread(net.Conn) int { return 0 }
