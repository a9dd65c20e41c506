package main

import (
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// finalIO waits until a child process exits, and returns its counters. It does not reap the process.
func finalIO(pid int) (procfs.ProcIO, error) {
	if err := unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil); err != nil {
		return procfs.ProcIO{}, err
	}
	process, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcIO{}, err
	}
	return process.IO()
}

// freeBytes returns the free space of the file system that holds dir.
func freeBytes(dir string) (float64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	return float64(stat.Bavail) * float64(stat.Bsize), err
}
