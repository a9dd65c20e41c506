package socket

import (
	"encoding/binary"
	"errors"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Throttle makes the kernel ignore attempts to connect from some hosts, except for a random share between 0 and 1.
// Their TCP tries again, as it does if the backlog is full. Each call replaces the last one. It takes up to
// MaxThrottledHosts, and does not affect established connections. Some kernels require CAP_NET_ADMIN for it.
func (l DirectListener) Throttle(hosts []netip.Addr, share float64) error {
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	var optionErr error
	err = raw.Control(func(fd uintptr) {
		if len(hosts) == 0 {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) // It fails if there is no filter.
			return
		}
		optionErr = attachFilter(int(fd), synFilter(hosts, share))
	})
	return errors.Join(err, optionErr)
}

func attachFilter(fd int, program []bpf.Instruction) error {
	assembled, err := bpf.Assemble(program)
	if err != nil {
		return err
	}
	filter := make([]unix.SockFilter, len(assembled))
	for i, in := range assembled {
		filter[i] = unix.SockFilter{Code: in.Op, Jt: in.Jt, Jf: in.Jf, K: in.K}
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
}

// synFilter returns the classic BPF program for Throttle. Its packets start at their TCP header.
func synFilter(hosts []netip.Addr, share float64) []bpf.Instruction {
	const (
		tcpFlags, synFlag = 13, 0x02
		// ipHeader is SKF_NET_OFF in linux/filter.h.
		ipHeader               = 1<<32 - 0x100000
		ipv4Source, ipv6Source = ipHeader + 12, ipHeader + 8
		// The first byte of an IP header starts with its version.
		leastIPv6Byte = 6 << 4
	)
	pass := bpf.RetConstant{Val: math.MaxUint32}
	drop := bpf.RetConstant{Val: 0}

	foldIPv6 := []bpf.Instruction{bpf.LoadAbsolute{Off: ipv6Source, Size: 4}}
	for offset := uint32(4); offset < 16; offset += 4 {
		foldIPv6 = append(foldIPv6, bpf.TAX{}, bpf.LoadAbsolute{Off: ipv6Source + offset, Size: 4}, bpf.ALUOpX{Op: bpf.ALUOpXor})
	}
	program := slices.Concat([]bpf.Instruction{
		bpf.LoadAbsolute{Off: tcpFlags, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: synFlag, SkipTrue: 1},
		pass,
		bpf.LoadExtension{Num: bpf.ExtRand},
		bpf.JumpIf{Cond: bpf.JumpGreaterOrEqual, Val: uint32(share * math.MaxUint32), SkipTrue: 1},
		pass,
		bpf.LoadAbsolute{Off: ipHeader, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpGreaterOrEqual, Val: leastIPv6Byte, SkipTrue: 2},
		bpf.LoadAbsolute{Off: ipv4Source, Size: 4},
		bpf.Jump{Skip: uint32(len(foldIPv6))},
	}, foldIPv6)
	for _, host := range hosts {
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: fold(host), SkipFalse: 1}, drop)
	}
	return append(program, pass)
}

// fold returns the XOR of an address's words.
func fold(host netip.Addr) (folded uint32) {
	for word := range slices.Chunk(host.AsSlice(), 4) {
		folded ^= binary.BigEndian.Uint32(word)
	}
	return folded
}
