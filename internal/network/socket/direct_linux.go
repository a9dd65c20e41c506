//go:build !race

package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directBytes is the largest read or write that bypasses the scheduler.
const directBytes = 64 << 10

// directConn is a TCP connection that uses raw system calls. It still waits in Go's network poller, so deadlines
// and Close work as usual.
type directConn struct {
	*net.TCPConn
	in, out transfer
}

func direct(c *net.TCPConn) net.Conn {
	raw, err := c.SyscallConn()
	if err != nil {
		return c
	}
	d := &directConn{TCPConn: c}
	d.in.op = "read"
	d.in.poll = raw.Read
	d.in.try = d.in.receive
	d.out.op = "write"
	d.out.poll = raw.Write
	d.out.try = d.out.send
	return d
}

// NetConn returns the underlying connection, for [TCP].
func (c *directConn) NetConn() net.Conn { return c.TCPConn }

func (c *directConn) Read(p []byte) (int, error) {
	if len(p) == 0 || len(p) > directBytes {
		return c.TCPConn.Read(p)
	}
	n, err := c.run(&c.in, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (c *directConn) Write(p []byte) (int, error) {
	if len(p) == 0 || len(p) > directBytes {
		return c.TCPConn.Write(p)
	}
	return c.run(&c.out, p)
}

// run reads or writes p. Its errors are like those of package net.
func (c *directConn) run(t *transfer, p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes = p
	t.done = 0
	t.errno = 0
	err := t.poll(t.try)
	t.bytes = nil
	switch {
	case err != nil:
		err = errors.Unwrap(err) // Strip the poller's net.OpError, which names the wrong operation.
	case t.errno != 0:
		err = os.NewSyscallError(t.op, t.errno)
	default:
		return t.done, nil
	}
	return t.done, &net.OpError{Op: t.op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// transfer holds the state of a connection's current read or write. It is reused to avoid allocations.
type transfer struct {
	op   string
	poll func(try func(fd uintptr) bool) error // calls try whenever the socket is ready, until it returns true
	try  func(fd uintptr) (over bool)

	mu    sync.Mutex // held during a transfer; guards the fields below
	bytes []byte
	done  int // bytes transferred so far
	errno syscall.Errno
}

func (t *transfer) receive(fd uintptr) (over bool) {
	t.call(unix.SYS_RECVFROM, fd, 0)
	return t.errno != unix.EAGAIN
}

func (t *transfer) send(fd uintptr) (over bool) {
	for t.errno = 0; t.errno == 0 && t.done < len(t.bytes); {
		t.call(unix.SYS_SENDTO, fd, unix.MSG_NOSIGNAL)
	}
	return t.errno != unix.EAGAIN
}

// call makes one system call for the bytes that are left.
func (t *transfer) call(number, fd, flags uintptr) {
	rest := t.bytes[t.done:]
	var n uintptr
	for t.errno = unix.EINTR; t.errno == unix.EINTR; {
		n, _, t.errno = syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)), flags|unix.MSG_DONTWAIT, 0, 0)
	}
	if t.errno == 0 {
		t.done += int(n)
	}
}
