package main

import (
	"cmp"
	"syscall"

	"golang.org/x/sys/unix"
)

// deferPortChoice makes connect(2) choose a socket's port. If bind(2) chose it, the nodes could not use
// that port for their own connections.
func deferPortChoice(_, _ string, socket syscall.RawConn) error {
	var optionErr error
	err := socket.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	})
	return cmp.Or(err, optionErr)
}
