package socket

import (
	"context"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// These are the defaults of package net.
const (
	keepAliveSeconds = 15
	keepAliveProbes  = 9
)

// Listen listens on a TCP address. Its connections inherit their keep-alive settings, which saves four system calls each.
func Listen(addr string) (net.Listener, error) {
	cfg := net.ListenConfig{KeepAlive: -1, Control: enableKeepAlive}
	cfg.SetMultipathTCP(false) // Older kernels do not support these options with it. Its clients fall back to TCP.
	return cfg.Listen(context.Background(), "tcp", addr)
}

// enableKeepAlive ignores unsupported options, as package net does.
func enableKeepAlive(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, keepAliveSeconds)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, keepAliveSeconds)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepAliveProbes)
	})
}

// SetBacklog sets how many connections may wait to be accepted, up to the system's limit. It drops none that do.
func (l DirectListener) SetBacklog(n int) {
	if raw, err := l.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Listen(int(fd), n) }) // Accept reports a closed listener.
	}
}

// Backlog returns how many connections wait to be accepted, or 0 if that is unknown.
func (l DirectListener) Backlog() (n int) {
	if raw, err := l.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				n = int(info.Unacked)
			}
		})
	}
	return n
}
