package main

import (
	"os"
	"slices"
	"unsafe"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// mapping is a file that this process has mapped.
type mapping []byte

func (m mapping) Close() error { return unix.Munmap(m) }

// mapFile reads a file, and maps all its pages.
func mapFile(file fileVersion) (mapping, error) {
	f, err := os.Open(file.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return unix.Mmap(int(f.Fd()), 0, int(file.size), unix.PROT_READ, unix.MAP_SHARED|unix.MAP_POPULATE)
}

// dropFile evicts the pages of a file that no process has mapped.
func dropFile(file fileVersion) error {
	f, err := os.Open(file.path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); err != nil { // The kernel keeps dirty pages.
		return err
	}
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}

// pageOut evicts the pages of files that a process has mapped.
func pageOut(pid int, files []fileVersion) error {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return err
	}
	regions, err := process.ProcMaps()
	if err != nil {
		return err
	}
	pidfd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(pidfd)
	for _, region := range regions {
		if !slices.ContainsFunc(files, func(file fileVersion) bool { return file.path == region.Pathname }) {
			continue
		}
		for start := region.StartAddr; start < region.EndAddr; { // One call handles at most 2 GiB.
			iovec := [2]uintptr{start, region.EndAddr - start}
			done, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(pidfd), uintptr(unsafe.Pointer(&iovec)), 1, unix.MADV_PAGEOUT, 0, 0)
			if errno != 0 {
				return os.NewSyscallError("process_madvise", errno)
			}
			start += done
		}
	}
	return nil
}
