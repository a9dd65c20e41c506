//go:build unix

package process

import "syscall"

// CPUTime returns the nanoseconds that the process has spent in user and in kernel mode.
func CPUTime() (user, system int64, known bool) {
	var used syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return used.Utime.Nano(), used.Stime.Nano(), err == nil
}
