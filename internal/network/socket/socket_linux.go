package socket

import (
	"net"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// established is the state of a connection that neither end has closed: TCP_ESTABLISHED
// in Linux's net/tcp_states.h.
const established = 1

// closed is TCP_CLOSE, which follows a reset.
const closed = 7

// closeWait is TCP_CLOSE_WAIT: the other end has sent a FIN, which the kernel also counts as an acknowledgment.
const closeWait = 8

// atOnceMillis is the longest gap between the last bytes and the FIN for State.ClosedAtOnce.
const atOnceMillis = 200

func ofTCP(c *net.TCPConn) State {
	raw, err := c.SyscallConn()
	if err != nil {
		return State{}
	}
	var s State
	_ = raw.Control(func(fd uintptr) { s = ofDescriptor(fd) }) // A closed connection has the zero State.
	if s.Waited >= time.Second {
		if several, err := c.MultipathTCP(); several || err != nil {
			return State{} // TCP_INFO covers one Multipath TCP subflow, but data may have arrived on another.
		}
	}
	return s
}

// ofDescriptor reads a socket's TCP_INFO with a raw system call, for the reason given at [Direct].
func ofDescriptor(fd uintptr) State {
	var info unix.TCPInfo
	size := uint32(unix.SizeofTCPInfo)
	_, _, errno := syscall.RawSyscall6(unix.SYS_GETSOCKOPT, fd, unix.IPPROTO_TCP, unix.TCP_INFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return State{}
	}
	s := State{
		Waited: time.Duration(info.Last_data_recv) * time.Millisecond,
		HungUp: info.State != established,

		ClosedAtOnce: info.State == closeWait && info.Last_data_recv <= info.Last_ack_recv+atOnceMillis,
		Aborted:      info.State == closed && info.Data_segs_out == 0,
		Acknowledged: int64(info.Bytes_acked),
	}
	unanswered := info.Last_data_sent >= info.Last_data_recv // Otherwise a later packet may have acknowledged a reply.
	if info.State == closeWait && !s.ClosedAtOnce && unanswered && s.Waited < keepAliveSeconds*time.Second {
		s.Stayed = time.Duration(info.Last_data_recv-info.Last_ack_recv) * time.Millisecond
	}
	return s
}
