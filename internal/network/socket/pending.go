package socket

import (
	"net"
	"net/netip"
)

// Pending is an accepted connection that is only a file descriptor so far, and costs nothing while it waits.
// Its owner must call either Open or Close, once.
type Pending interface {
	State() State
	// Host returns the client's address.
	Host() netip.Addr
	// Peek copies the start of the input to buffer, and returns that part. It neither waits nor consumes the input.
	Peek(buffer []byte) []byte
	// Open returns a [Direct] connection. If it fails, the connection is closed.
	Open() (net.Conn, error)
	Close()
}
