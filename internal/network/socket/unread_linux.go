package socket

import (
	"net"

	"golang.org/x/sys/unix"
)

// Unread returns how many received bytes wait in the kernel, or 0 if that is unknown.
func Unread(c net.Conn) (n int) {
	tcp := TCP(c)
	if tcp == nil {
		return 0
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) }) // 0 after an error
	}
	return n
}
