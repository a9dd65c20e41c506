package launch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// A CPUGroup is the directory of a Linux cgroup that limits the CPU time of its processes.
type CPUGroup string

// NewCPUGroup creates a cgroup whose processes may run for quota in each period. That needs root.
func NewCPUGroup(quota, period time.Duration) (CPUGroup, error) {
	parent := "/sys/fs/cgroup/cpu"
	settings := map[string]string{"cpu.cfs_period_us": fmt.Sprint(period.Microseconds()), "cpu.cfs_quota_us": fmt.Sprint(quota.Microseconds())}
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil { // Only cgroup v2 has this file.
		parent = "/sys/fs/cgroup"
		settings = map[string]string{"cpu.max": fmt.Sprint(quota.Microseconds(), " ", period.Microseconds())}
	}
	const needs = "a CPU quota needs root and the cpu controller of cgroup v1 or v2"
	dir, err := os.MkdirTemp(parent, "thunderdb-")
	if err != nil {
		return "", fmt.Errorf("%s: %w", needs, err)
	}
	g := CPUGroup(dir)
	for file, value := range settings {
		if err := g.write(file, value); err != nil {
			return "", errors.Join(fmt.Errorf("%s: %w", needs, err), g.Remove())
		}
	}
	return g, nil
}

// Add moves a process into the group.
func (g CPUGroup) Add(pid int) error { return g.write("cgroup.procs", strconv.Itoa(pid)) }

func (g CPUGroup) write(file, value string) error {
	return os.WriteFile(filepath.Join(string(g), file), []byte(value), 0o600)
}

// Remove removes the group, whose processes must have exited.
func (g CPUGroup) Remove() error { return os.Remove(string(g)) }
