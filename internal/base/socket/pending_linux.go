package socket

import (
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// AcceptPending accepts up to limit connections without waiting. It fails only if the listener is closed, and
// leaves other errors for Accept to report.
func (l DirectListener) AcceptPending(limit int) (accepted []Pending, err error) {
	raw, err := l.SyscallConn()
	if err != nil {
		return nil, err
	}
	err = raw.Control(func(listener uintptr) {
		for range limit {
			// Without SOCK_NONBLOCK, os.NewFile does not register the descriptor with the poller.
			fd, _, errno := syscall.RawSyscall6(unix.SYS_ACCEPT4, listener, 0, 0, unix.SOCK_CLOEXEC, 0, 0)
			if errno != 0 {
				return
			}
			accepted = append(accepted, descriptor(fd))
		}
	})
	return accepted, err
}

// descriptor implements Pending. Its system calls never block, so they bypass Go's scheduler.
type descriptor uintptr

func (d descriptor) State() State { return ofDescriptor(uintptr(d)) }

func (d descriptor) Peek(buffer []byte) []byte {
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, uintptr(d),
		uintptr(unsafe.Pointer(unsafe.SliceData(buffer))), uintptr(len(buffer)), unix.MSG_PEEK|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return nil
	}
	return buffer[:n]
}

func (d descriptor) Open() (net.Conn, error) {
	file := os.NewFile(uintptr(d), "connection")
	c, err := net.FileConn(file)
	_ = file.Close() // FileConn has made a duplicate.
	if err == nil && c.RemoteAddr() == nil {
		return resetConn{c.(*net.TCPConn)}, nil
	}
	return Direct(c), err
}

func (d descriptor) Close() { _, _, _ = syscall.RawSyscall(unix.SYS_CLOSE, uintptr(d), 0, 0) }

// resetConn was reset while it was pending. Its input is still readable, but its remote address is unknown.
type resetConn struct{ *net.TCPConn }

func (resetConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

// NetConn returns the underlying connection, for [TCP].
func (c resetConn) NetConn() net.Conn { return c.TCPConn }
