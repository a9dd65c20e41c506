package socket

import (
	"net"
	"net/netip"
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
			var from unix.RawSockaddrAny
			size := uint32(unix.SizeofSockaddrAny)
			// Without SOCK_NONBLOCK, os.NewFile does not register the descriptor with the poller.
			fd, _, errno := syscall.RawSyscall6(unix.SYS_ACCEPT4, listener,
				uintptr(unsafe.Pointer(&from)), uintptr(unsafe.Pointer(&size)), unix.SOCK_CLOEXEC, 0, 0)
			if errno != 0 {
				return
			}
			accepted = append(accepted, descriptor{fd: fd, host: hostOf(&from)})
		}
	})
	return accepted, err
}

func hostOf(addr *unix.RawSockaddrAny) netip.Addr {
	if addr.Addr.Family == unix.AF_INET {
		return netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(addr)).Addr)
	}
	return netip.AddrFrom16((*unix.RawSockaddrInet6)(unsafe.Pointer(addr)).Addr).Unmap()
}

// descriptor implements Pending. Its system calls never block, so they bypass Go's scheduler.
type descriptor struct {
	fd   uintptr
	host netip.Addr
}

func (d descriptor) Host() netip.Addr { return d.host }

func (d descriptor) State() State { return ofDescriptor(d.fd) }

func (d descriptor) Peek(buffer []byte) []byte {
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, d.fd,
		uintptr(unsafe.Pointer(unsafe.SliceData(buffer))), uintptr(len(buffer)), unix.MSG_PEEK|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return nil
	}
	return buffer[:n]
}

func (d descriptor) Open() (net.Conn, error) {
	file := os.NewFile(d.fd, "connection")
	c, err := net.FileConn(file)
	_ = file.Close() // FileConn has made a duplicate.
	if err == nil && c.RemoteAddr() == nil {
		return resetConn{c.(*net.TCPConn)}, nil
	}
	return Direct(c), err
}

func (d descriptor) Close() { _, _, _ = syscall.RawSyscall(unix.SYS_CLOSE, d.fd, 0, 0) }

// resetConn was reset while it was pending. Its input is still readable, but its remote address is unknown.
type resetConn struct{ *net.TCPConn }

func (resetConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

// NetConn returns the underlying connection, for [TCP].
func (c resetConn) NetConn() net.Conn { return c.TCPConn }
