package main

import (
	"os"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// cpuTime returns the CPU time of a process. Its clock is precise, while /proc counts in steps of 10 ms.
func cpuTime(pid int) (time.Duration, error) {
	const schedulerClock = 2
	clock := int32(^pid<<3 | schedulerClock) // This is what clock_getcpuclockid(3) computes.
	var used unix.Timespec
	err := unix.ClockGettime(clock, &used)
	return time.Duration(used.Nano()), err
}

// minorFaults returns how many page faults of a process have needed no disk.
func minorFaults(pid int) (int64, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	stat, err := process.Stat()
	return int64(stat.MinFlt), err
}

// allowedCPUs returns the numbers of the CPUs on which this process may run.
func allowedCPUs() (cpus []int, err error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return nil, err
	}
	for cpu := 0; len(cpus) < set.Count(); cpu++ {
		if set.IsSet(cpu) {
			cpus = append(cpus, cpu)
		}
	}
	return cpus, nil
}

// suspend stops a process for some time, unless it has exited.
func suspend(p *os.Process, d time.Duration) {
	_ = p.Signal(unix.SIGSTOP)
	time.Sleep(d)
	_ = p.Signal(unix.SIGCONT)
}
