// Package oserr recognizes errors of the operating system on every supported platform.
//
// On Windows, constants such as syscall.ENOSPC have invented values that no system call returns, so comparing with them
// is not enough. They still match there, because the program itself may return them.
package oserr

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
)

// These are the Windows error codes. They are spelled out so that they can be tested on every platform.
const (
	errorTooManyOpenFiles  syscall.Errno = 4
	errorWriteProtect      syscall.Errno = 19
	errorCRC               syscall.Errno = 23
	errorSeek              syscall.Errno = 25
	errorSectorNotFound    syscall.Errno = 27
	errorReadFault         syscall.Errno = 30
	errorHandleDiskFull    syscall.Errno = 39
	errorDiskFull          syscall.Errno = 112
	errorDataChecksum      syscall.Errno = 323
	errorDeviceHardware    syscall.Errno = 483
	errorIODevice          syscall.Errno = 1117
	errorConnectionRefused syscall.Errno = 1225
	errorConnectionAborted syscall.Errno = 1236
	errorDiskQuotaExceeded syscall.Errno = 1295
	errorFileCorrupt       syscall.Errno = 1392
	errorDiskCorrupt       syscall.Errno = 1393
	wsaEACCES              syscall.Errno = 10013
	wsaEMFILE              syscall.Errno = 10024
	wsaEADDRINUSE          syscall.Errno = 10048
	wsaEADDRNOTAVAIL       syscall.Errno = 10049
	wsaECONNABORTED        syscall.Errno = 10053
	wsaENOBUFS             syscall.Errno = 10055
	wsaECONNREFUSED        syscall.Errno = 10061
)

// codes lists the error numbers that report one condition.
type codes []syscall.Errno

// condition is one kind of failure. Its Windows codes mean other things elsewhere.
type condition struct{ posix, windows codes }

var (
	diskFull           = condition{codes{syscall.ENOSPC, syscall.EDQUOT}, codes{errorDiskFull, errorHandleDiskFull, errorDiskQuotaExceeded}}
	readOnlyDisk       = condition{codes{syscall.EROFS}, codes{errorWriteProtect}}
	addressInUse       = condition{codes{syscall.EADDRINUSE}, codes{wsaEADDRINUSE, wsaEACCES}}
	addressUnavailable = condition{codes{syscall.EADDRNOTAVAIL}, codes{wsaEADDRNOTAVAIL}}
	connectionRefused  = condition{codes{syscall.ECONNREFUSED}, codes{wsaECONNREFUSED, errorConnectionRefused}}
	connectionAborted  = condition{codes{syscall.ECONNABORTED}, codes{wsaECONNABORTED, errorConnectionAborted}}
	tooManyFiles       = condition{codes{syscall.EMFILE, syscall.ENFILE}, codes{wsaEMFILE, wsaENOBUFS, errorTooManyOpenFiles}}
)

// unreadableData includes EBADMSG for a wrong checksum of ext4 or XFS, and EILSEQ for one of the device or of APFS.
var unreadableData = condition{
	posix: append(codes{syscall.EIO, syscall.EBADMSG, syscall.EILSEQ}, nativeUnreadable...),
	windows: codes{
		errorCRC, errorSeek, errorSectorNotFound, errorReadFault, errorDataChecksum, errorDeviceHardware, errorIODevice,
		errorFileCorrupt, errorDiskCorrupt,
	},
}

// matches reports whether err has this condition on the operating system goos.
func (c condition) matches(err error, goos string) bool {
	is := func(code syscall.Errno) bool { return errors.Is(err, code) }
	if slices.ContainsFunc(c.posix, is) {
		return true
	}
	return goos == "windows" && slices.ContainsFunc(c.windows, is)
}

// DiskFull reports whether err says that a disk is full, or that the user's quota on it is exhausted.
func DiskFull(err error) bool { return diskFull.matches(err, runtime.GOOS) }

// ReadOnlyDisk reports whether err says that a file system is read-only.
func ReadOnlyDisk(err error) bool { return readOnlyDisk.matches(err, runtime.GOOS) }

// UnreadableData reports whether err says that the disk cannot return the data of a file, or that the file system
// has found the file corrupt.
func UnreadableData(err error) bool { return unreadableData.matches(err, runtime.GOOS) }

// AddressInUse reports whether an error from listening says that the port is taken. That includes the ports that Windows
// has reserved, or that another process holds exclusively, for which it denies access.
func AddressInUse(err error) bool { return addressInUse.matches(err, runtime.GOOS) }

// AddressUnavailable reports whether an error from listening says that this machine has no such address.
func AddressUnavailable(err error) bool { return addressUnavailable.matches(err, runtime.GOOS) }

// ConnectionRefused reports whether an error from dialing says that nothing listens at the address.
func ConnectionRefused(err error) bool { return connectionRefused.matches(err, runtime.GOOS) }

// ConnectionAborted reports whether err says that a connection was aborted, for example before it was accepted.
func ConnectionAborted(err error) bool { return connectionAborted.matches(err, runtime.GOOS) }

// TooManyFiles reports whether err says that the process or the system can open no more files or sockets.
func TooManyFiles(err error) bool { return tooManyFiles.matches(err, runtime.GOOS) }
