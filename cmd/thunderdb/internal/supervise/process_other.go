//go:build unix && !linux

package supervise

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// searchEvery is the time between searches for descendants.
const searchEvery = time.Second

func executable() (string, error) { return os.Executable() }

// These do nothing outside Linux.
func becomeSubreaper() bool                              { return false }
func statusOf(int) status                                { return status{} }
func onParentsDeath(syscall.Signal) *syscall.SysProcAttr { return nil }
func setProcessName(string)                              {}

// nameOf returns the name of a process's program, or "" if it has exited.
func nameOf(pid int) string {
	name, _ := exec.Command("/bin/ps", "-o", "comm=", "-p", fmt.Sprint(pid)).Output()
	return strings.TrimSpace(string(name))
}

// listProcesses returns the parent of each process.
func listProcesses() (map[process]int, error) {
	parents := map[process]int{}
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "lstart=")
	table, err := ps.Output()
	for line := range strings.Lines(string(table)) {
		var pid, parent int
		if _, err := fmt.Sscan(line, &pid, &parent); err == nil && pid != ps.Process.Pid {
			started := strings.Join(strings.Fields(line)[2:], " ")
			parents[process{pid, started}] = parent
		}
	}
	return parents, err
}
