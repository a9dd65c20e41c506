//go:build unix

package supervise

import (
	"maps"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// This file says which descendants of a command belong to its job, and so keep the lock:
//
//   - Those in the caller's session do.
//   - Those in other sessions are daemons. But programs such as su do their work in a new session, and a signal can end
//     them before that work. So a session belongs to the job if it was attached to it when such a signal arrived.
//   - A session is attached while the job has the parent of one of its processes, unless a shell started that with &.

// detachAfter is how long a session stays attached after it was last seen so. The signal that ended its parent may be on its way.
const detachAfter = searchEvery + 2*spread

// job is a supervisor's view of the command's descendants.
type job struct {
	family
	session  int               // the caller's
	group    int               // the caller's
	attached map[int]time.Time // when each session was last seen attached
	adopted  map[int]bool      // sessions that belong to the job
	// marksBackground is true if a process that ignores SIGINT has not merely inherited that from the caller.
	marksBackground bool
}

// callersJob returns the job of a command that this process has started in its own process group.
func callersJob(ignoresInterrupt bool) job {
	j := job{attached: map[int]time.Time{}, adopted: map[int]bool{}, marksBackground: !ignoresInterrupt}
	j.session, _ = unix.Getsid(0) // Neither call can fail for the own process.
	j.group, _ = unix.Getpgid(0)
	return j
}

// update searches for the descendants, notes which sessions are attached, and returns the descendants' IDs.
func (j *job) update() []int {
	now := time.Now()
	maps.DeleteFunc(j.attached, func(_ int, seen time.Time) bool { return now.Sub(seen) > detachAfter })
	for _, pid := range j.search() {
		session, err := unix.Getsid(pid)
		if err != nil || session == j.session {
			continue
		}
		parent := j.parents[pid]
		parentSession, _ := unix.Getsid(parent)
		isAttached := parent != os.Getpid() && parentSession != session && j.hasSession(parentSession)
		isBackground := j.marksBackground && statusOf(pid).ignoresInterrupt
		if isAttached && !isBackground {
			j.attached[session] = now
		}
	}
	return j.pids
}

// adoptAttached makes the attached sessions part of the job for good.
func (j *job) adoptAttached() {
	j.update()
	for session := range j.attached {
		j.adopted[session] = true
	}
}

func (j *job) hasSession(session int) bool {
	return session == j.session || j.adopted[session] || time.Since(j.attached[session]) <= detachAfter
}

// has reports whether a descendant exists and belongs to the job. A zombie counts until this process has reaped it, but a
// daemon may never reap its own.
func (j *job) has(pid int) bool {
	session, err := unix.Getsid(pid)
	return err == nil && j.hasSession(session) && (j.parents[pid] == os.Getpid() || !statusOf(pid).isZombie)
}

// isInOtherGroup reports whether a descendant belongs to the job, but misses the signals to the caller's process group.
func (j *job) isInOtherGroup(pid int) bool {
	group, err := unix.Getpgid(pid)
	return err == nil && group != j.group && j.has(pid)
}

// status is what the system says about a process.
type status struct {
	isZombie         bool
	ignoresInterrupt bool
}
