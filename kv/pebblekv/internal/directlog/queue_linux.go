package directlog

import (
	"errors"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// request is struct iocb of linux/aio_abi.h.
type request struct {
	_       [16]byte // aio_data, aio_key, aio_rw_flags
	opcode  uint16
	_       int16 // aio_reqprio
	fd      uint32
	buffer  uint64
	bytes   uint64
	offset  int64
	_       uint64 // aio_reserved2
	flags   uint32
	eventFD uint32
}

// completion is struct io_event of linux/aio_abi.h.
type completion struct {
	_      [16]byte // data, obj
	result int64    // the bytes written, or a negated error number
	_      int64
}

const (
	opcodeWrite = 1 // IOCB_CMD_PWRITE
	flagEventFD = 1 // IOCB_FLAG_RESFD
)

// queue is a context of Linux's asynchronous I/O that runs one write at a time. It outlives the logs,
// because closing it takes tens of milliseconds.
type queue struct {
	context uintptr
	event   *os.File // an eventfd that the kernel signals at each completion
	eventFD uint32
	poller  syscall.RawConn // of event

	mu      sync.Mutex // held during a write; guards what follows
	request request
	list    [1]*request
}

func newQueue() (*queue, error) {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	q := &queue{event: os.NewFile(uintptr(fd), "eventfd"), eventFD: uint32(fd)}
	q.list[0] = &q.request
	if err := q.open(); err != nil {
		return nil, errors.Join(err, q.event.Close())
	}
	return q, nil
}

func (q *queue) open() (err error) {
	if q.poller, err = q.event.SyscallConn(); err != nil {
		return err
	}
	if err := q.event.SetReadDeadline(time.Time{}); err != nil {
		return err // the poller has not accepted the file
	}
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&q.context)), 0); errno != 0 {
		return errno
	}
	// After a write is submitted, it would be too late to learn that a filter forbids asking for its result.
	if _, _, err := q.poll(); err != nil {
		q.destroy()
		return err
	}
	return nil
}

func (q *queue) destroy() {
	_, _, _ = unix.Syscall(unix.SYS_IO_DESTROY, q.context, 0, 0) // it fails only for an unknown context
}

func (q *queue) close() {
	q.destroy()
	_ = q.event.Close() // nothing was written to it
}

// write writes p to a file, and waits for the result. It returns errRefused if the kernel does not accept the request.
func (q *queue) write(fd int, p []byte, offset int64) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.request = request{
		opcode: opcodeWrite, fd: uint32(fd), offset: offset, flags: flagEventFD, eventFD: q.eventFD,
		buffer: uint64(uintptr(unsafe.Pointer(unsafe.SliceData(p)))), bytes: uint64(len(p)),
	}
	// The scheduler must know of this call, because it blocks while the file system is frozen.
	if _, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, q.context, 1, uintptr(unsafe.Pointer(&q.list))); errno != 0 {
		return errRefused
	}
	result, err := q.await()
	runtime.KeepAlive(p)
	switch {
	case err != nil:
		return err
	case result == -int64(unix.EINVAL): // the device has larger blocks
		return errRefused
	case result < 0:
		return syscall.Errno(-result)
	case result != int64(len(p)):
		return io.ErrShortWrite
	}
	return nil
}

// await waits for the result of the write in progress. It never reads the eventfd, because each signal
// wakes Go's edge-triggered poller, whatever the counter is.
func (q *queue) await() (result int64, err error) {
	pollerErr := q.poller.Read(func(uintptr) (done bool) {
		result, done, err = q.poll()
		return done || err != nil
	})
	return result, errors.Join(err, pollerErr)
}

// poll returns the result of the write in progress, if that is done. It does not wait.
func (q *queue) poll() (result int64, done bool, err error) {
	var event completion
	var noWait unix.Timespec
	count, _, errno := unix.RawSyscall6(unix.SYS_IO_GETEVENTS, q.context, 0, 1,
		uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&noWait)), 0)
	if errno == unix.EINTR {
		return q.poll()
	}
	if errno != 0 {
		return 0, false, errno
	}
	return event.result, count == 1, nil
}
