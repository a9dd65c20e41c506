package socket

import (
	"net"

	"golang.org/x/sys/unix"
)

// Cork makes the kernel hold back the last partial segment until the sending half is closed, for 200 ms at most.
// The peer then receives the last bytes and the end of the stream together.
func Cork(c *net.TCPConn) {
	if raw, err := c.SyscallConn(); err == nil {
		// After an error they arrive separately.
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) })
	}
}
