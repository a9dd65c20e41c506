package main

import (
	"cmp"
	"net"

	"golang.org/x/sys/unix"
)

// trafficOf returns the bytes of a connection in both directions, as the loopback interface counts them.
func trafficOf(conn *net.TCPConn) (float64, error) {
	const headerBytes = 52 // IPv4, and TCP with timestamps
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var info *unix.TCPInfo
	var infoErr error
	err = raw.Control(func(fd uintptr) { info, infoErr = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	if err := cmp.Or(err, infoErr); err != nil {
		return 0, err
	}
	packets := float64(info.Segs_in) + float64(info.Segs_out)
	return float64(info.Bytes_sent+info.Bytes_received) + packets*headerBytes, nil
}
