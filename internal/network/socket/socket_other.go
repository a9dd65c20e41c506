//go:build !linux

package socket

import "net"

func ofTCP(*net.TCPConn) State { return State{} }
