//go:build unix

package supervise

import (
	"os"
	"slices"
	"syscall"
	"time"
)

// process identifies a process, also after its ID has been reused.
type process struct {
	pid     int
	started string //nolint:unused // Only systems other than Linux need it.
}

// family finds the descendants of this process. It remembers them, because not every system lets it adopt their orphans.
type family struct {
	pids     []int       // from the last search
	parents  map[int]int // of each of those
	known    map[process]bool
	excluded map[process]int // processes that are left out, with their descendants
}

// adoptOrphans makes this process the parent of its descendants' orphans. If that is impossible, the result says when to search, so
// that they are known before they are orphaned.
func adoptOrphans() <-chan time.Time {
	if becomeSubreaper() {
		return nil
	}
	return time.Tick(searchEvery)
}

// search returns the IDs of the descendants.
func (f *family) search() []int {
	parents, err := listProcesses()
	if err != nil {
		return f.pids // Run has checked that it works, so the failure should pass.
	}
	self := os.Getpid()
	children := map[int][]process{}
	for p, parent := range parents {
		if f.known[p] {
			parent = self
		}
		if _, isExcluded := f.excluded[p]; !isExcluded {
			children[parent] = append(children[parent], p)
		}
	}
	f.pids = nil
	f.parents = map[int]int{}
	f.known = map[process]bool{}
	for queue := children[self]; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		f.pids = append(f.pids, p.pid)
		f.parents[p.pid] = parents[p]
		f.known[p] = true
		queue = append(queue, children[p.pid]...)
	}
	slices.Sort(f.pids) // A parent mostly comes before its children, and so cannot replace them.
	return f.pids
}

// kill kills the descendants, and waits until they have ended.
func (f *family) kill() {
	for len(f.search()) > 0 {
		for _, pid := range f.pids {
			_ = syscall.Kill(pid, syscall.SIGKILL)               // It may have exited meanwhile.
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // It may not be a child yet.
		}
		time.Sleep(checkEvery)
	}
}
