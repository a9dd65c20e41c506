//go:build unix

package redisapi

import "syscall"

// cpuTime returns the nanoseconds that the process has spent in user and in kernel mode.
func cpuTime() (user, system int64, known bool) {
	var used syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return used.Utime.Nano(), used.Stime.Nano(), err == nil
}
