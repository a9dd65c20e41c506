package supervise

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// executable returns the running program, even if an upgrade has replaced its file.
func executable() (string, error) {
	const self = "/proc/self/exe"
	if _, err := os.Stat(self); err != nil {
		return os.Executable()
	}
	return self, nil
}

// adoptOrphans makes this process the parent of its descendants' orphans.
func adoptOrphans() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // If a sandbox forbids this, orphans are found only by their group.
}

// dieWithParent has a command killed when the thread that starts it ends.
func dieWithParent(command *syscall.SysProcAttr) { command.Pdeathsig = syscall.SIGKILL }

// setProcessName replaces the name "exe", which top would show.
func setProcessName(name string) {
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0) // The name only informs.
}

// descendantsOutside returns the descendants of this process that are not in a process group.
func descendantsOutside(group int) (pids []int) {
	self := os.Getpid()
	if link, _ := os.Readlink("/proc/self"); link != strconv.Itoa(self) {
		return nil // /proc is missing, or has the processes of another namespace.
	}
	children := map[int][]process{}
	entries, _ := os.ReadDir("/proc") // After an error, it returns those that it could read.
	for _, entry := range entries {
		if p, ok := readProcess(entry.Name()); ok {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	for queue := []int{self}; len(queue) > 0; queue = queue[1:] {
		for _, child := range children[queue[0]] {
			queue = append(queue, child.pid)
			if child.group != group {
				pids = append(pids, child.pid)
			}
		}
		delete(children, queue[0])
	}
	return pids
}

type process struct{ pid, parent, group int }

// readProcess reads an entry of /proc. It returns false if that is no process, or no longer one.
func readProcess(name string) (p process, ok bool) {
	pid, err := strconv.Atoi(name)
	if err != nil {
		return p, false
	}
	stat, err := os.ReadFile("/proc/" + name + "/stat")
	if err != nil {
		return p, false
	}
	afterName := stat[bytes.LastIndexByte(stat, ')')+1:] // The program's name may have spaces and parentheses.
	p.pid = pid
	var state string
	_, err = fmt.Sscan(string(afterName), &state, &p.parent, &p.group)
	return p, err == nil
}
