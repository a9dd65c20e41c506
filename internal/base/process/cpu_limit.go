package process

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
)

// CPULimit returns how many CPUs the process may use at present. GOMAXPROCS alone would not do, because it
// rounds a container's quota up to at least 2.
func CPULimit() float64 {
	cpus := min(runtime.GOMAXPROCS(0), runtime.NumCPU())
	return min(float64(cpus), cgroupQuota(os.DirFS("/")))
}

// cgroupQuota returns the lowest CPU quota of the process's cgroup and its ancestors, or infinity. A container
// may see only its own cgroup, at the mount point, where the walk ends.
func cgroupQuota(root fs.FS) float64 {
	lowest := math.Inf(1)
	for line := range strings.Lines(readText(root, "proc/self/cgroup")) {
		_, entry, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(entry, ":")
		quotaOf := quotaV2
		if slices.Contains(strings.Split(controllers, ","), "cpu") {
			quotaOf = quotaV1
		} else if controllers != "" {
			continue
		}
		for group = path.Join("/", group); group != "/"; group = path.Dir(group) {
			lowest = min(lowest, quotaOf(root, group))
		}
		lowest = min(lowest, quotaOf(root, "/"))
	}
	return lowest
}

func quotaV1(root fs.FS, group string) float64 {
	dir := path.Join("sys/fs/cgroup/cpu", group)
	return parseQuota(readText(root, dir+"/cpu.cfs_quota_us") + " " + readText(root, dir+"/cpu.cfs_period_us"))
}

func quotaV2(root fs.FS, group string) float64 {
	return parseQuota(readText(root, path.Join("sys/fs/cgroup", group, "cpu.max")))
}

// parseQuota converts "QUOTA PERIOD" to CPUs. Without a limit, the quota is "max" or -1.
func parseQuota(text string) float64 {
	var quota, period float64
	if _, err := fmt.Sscan(text, &quota, &period); err != nil || quota <= 0 || period <= 0 {
		return math.Inf(1)
	}
	return quota / period
}

// readText returns the content of a file, or "" if it cannot be read.
func readText(root fs.FS, name string) string {
	content, _ := fs.ReadFile(root, name)
	return string(content)
}
