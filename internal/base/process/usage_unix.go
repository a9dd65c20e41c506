//go:build unix && !simulation

package process

import (
	"fmt"
	"os"
	"syscall"
)

// CPUTime returns the nanoseconds that the process has spent in user and in kernel mode.
func CPUTime() (user, system int64, known bool) {
	var used syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return used.Utime.Nano(), used.Stime.Nano(), err == nil
}

// ResidentBytes returns the resident memory, or 0 on systems other than Linux.
func ResidentBytes() int64 {
	var size, resident int64
	if statm, err := os.ReadFile("/proc/self/statm"); err == nil {
		_, _ = fmt.Sscan(string(statm), &size, &resident) // 0 stands for unknown
	}
	return resident * int64(os.Getpagesize())
}
