package launch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
)

// A MemoryGroup is the directory of a Linux cgroup that limits the memory of its processes, including their
// share of the page cache.
type MemoryGroup string

var memoryGroups atomic.Int64

// NewMemoryGroup creates a cgroup with a limit in bytes. That needs root.
func NewMemoryGroup(limit int) (MemoryGroup, error) {
	dir := "/sys/fs/cgroup/memory"
	file := "memory.limit_in_bytes"
	if _, err := os.Stat(dir); err != nil {
		dir = "/sys/fs/cgroup"
		file = "memory.max"
	}
	dir = filepath.Join(dir, fmt.Sprintf("thunderdb-%d-%d", os.Getpid(), memoryGroups.Add(1)))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(limit)), 0o600); err != nil {
		return "", errors.Join(err, os.Remove(dir))
	}
	return MemoryGroup(dir), nil
}

// Prefix returns the arguments to put before a command so that it runs in the group.
func (g MemoryGroup) Prefix() []string {
	return []string{"sh", "-c", `echo $$ > "$0"/cgroup.procs && exec "$@"`, string(g)}
}

// Remove removes the group, whose processes must have exited.
func (g MemoryGroup) Remove() error { return os.Remove(string(g)) }
