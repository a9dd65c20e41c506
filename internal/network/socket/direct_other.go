//go:build !linux || race

package socket

import "net"

// direct returns c unchanged. Race builds use this version on Linux too, because the race detector derives
// happens-before edges from package net's reads and writes.
func direct(c *net.TCPConn) net.Conn { return c }
