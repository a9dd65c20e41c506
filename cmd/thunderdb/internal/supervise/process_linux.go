package supervise

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// executable returns the running program, even if an upgrade has replaced its file.
func executable() (string, error) { return "/proc/self/exe", nil }

func becomeSubreaper() bool { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil }

// dieWithParent has a command killed when the thread that starts it ends.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// setProcessName replaces the name "exe", which top would show.
func setProcessName(name string) {
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0) // The name only informs.
}

// listProcesses returns the parent of each descendant. Reading all of /proc would be too slow to catch a short-lived process
// before it has started the next. Start times are not needed, because no other process is listed.
func listProcesses() (map[process]int, error) {
	self := os.Getpid()
	if _, err := os.Stat(fmt.Sprintf("/proc/self/task/%d/children", self)); err != nil {
		return nil, fmt.Errorf("%w; mount /proc for this PID namespace, on a kernel with CONFIG_PROC_CHILDREN", err)
	}
	parents := map[process]int{}
	for queue := []int{self}; len(queue) > 0; queue = queue[1:] {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", queue[0])) // The pattern is valid.
		for _, list := range lists {
			children, _ := os.ReadFile(list) // The thread may have exited meanwhile.
			for child := range strings.FieldsSeq(string(children)) {
				pid, _ := strconv.Atoi(child)
				parents[process{pid: pid}] = queue[0]
				queue = append(queue, pid)
			}
		}
	}
	return parents, nil
}
