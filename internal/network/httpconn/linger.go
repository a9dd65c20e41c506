package httpconn

import "github.com/thunderdb/thunderdb/internal/network/socket"

// ResetOnClose chooses whether closing the socket resets the connection instead of ending it
// cleanly. The kernel applies this even if the process is killed.
func (c *Conn) ResetOnClose(reset bool) {
	if c == nil {
		return
	}
	linger := -1
	if reset {
		linger = 0
	}
	if tcp := socket.TCP(c.Conn); tcp != nil {
		_ = tcp.SetLinger(linger) // fails only if the socket is closed
	}
}
