package supervise

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// searchEvery is the time between searches for descendants.
const searchEvery = 250 * time.Millisecond

// executable returns the running program, even if an upgrade has replaced its file.
func executable() (string, error) { return "/proc/self/exe", nil }

func becomeSubreaper() bool { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil }

// onParentsDeath has a command get a signal when the thread that starts it ends.
func onParentsDeath(sig syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: sig}
}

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

// nameOf returns the name of a process's program, or "" if it has exited.
func nameOf(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return strings.TrimSuffix(string(name), "\n")
}

// statusOf returns the zero value if the process does not exist.
func statusOf(pid int) status {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	fields := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, ":")
		fields[name] = strings.TrimSpace(value)
	}
	ignored, _ := strconv.ParseUint(fields["SigIgn"], 16, 64)
	return status{
		isZombie:         strings.HasPrefix(fields["State"], "Z") && fields["Threads"] == "1",
		ignoresInterrupt: ignored&(1<<(syscall.SIGINT-1)) != 0,
	}
}
