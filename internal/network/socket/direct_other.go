//go:build !linux || race

package socket

import "net"

// direct changes nothing. The race detector needs package net's own reads and writes: by them it
// learns what has happened before what.
func direct(c *net.TCPConn) net.Conn { return c }
