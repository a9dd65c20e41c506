package process

import (
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// SpareCPUTime returns how long the CPUs that the process may run on have been idle, or have run work of low priority,
// since the machine started. ok is false if that is unknown.
func SpareCPUTime() (spare time.Duration, ok bool) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, false
	}
	stat, err := proc.Stat()
	if err != nil {
		return 0, false
	}
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return 0, false
	}
	spare = spareTime(stat.CPU, &allowed)
	return spare, spare > 0 // Some sandboxes report only zeros.
}

func spareTime(cpus map[int64]procfs.CPUStat, allowed *unix.CPUSet) time.Duration {
	var seconds float64
	for number, cpu := range cpus {
		if allowed.IsSet(int(number)) {
			seconds += cpu.Idle + cpu.Iowait + cpu.Nice
		}
	}
	return time.Duration(seconds * float64(time.Second))
}
