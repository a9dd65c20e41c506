//go:build unix

package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// terminal shares the controlling terminal between the caller's process group and the command's. Only the group in the
// foreground may read from it. The command gets it at once if its input and output are the terminal. Otherwise it gets it
// when it first uses it, because another program of a pipeline, such as a pager, may need it more.
type terminal struct {
	fd      int // -1 if there is no controlling terminal
	caller  int // a process group
	command int // a process group

	callerPID int

	isInteractive bool        // The command's input and output are the terminal.
	isRequested   bool        // The command is stopped until it gets the terminal.
	modes         *term.State // from before the command first got it, or nil
}

func openTerminal(caller int) *terminal {
	fd, err := syscall.Open("/dev/tty", syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil || caller <= 0 { // A group outside the PID namespace has no ID.
		return &terminal{fd: -1}
	}
	isInteractive := term.IsTerminal(syscall.Stdin) && term.IsTerminal(syscall.Stdout)
	return &terminal{fd: fd, caller: caller, callerPID: syscall.Getppid(), isInteractive: isInteractive}
}

func (t *terminal) belongsTo(group int) bool {
	foreground, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	return err == nil && int(int32(foreground)) == group
}

func (t *terminal) giveTo(group int) {
	_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group) // This fails if the terminal or the group is gone.
}

func (t *terminal) saveModes() {
	if t.modes == nil {
		t.modes, _ = term.GetState(t.fd) // Without them, nothing is restored.
	}
}

// prepare makes an interactive command start in the foreground.
func (t *terminal) prepare(attributes *syscall.SysProcAttr) {
	if t.isInteractive && t.belongsTo(t.caller) {
		t.saveModes()
		attributes.Foreground = true
		attributes.Ctty = t.fd
	}
}

// undoPrepare takes the terminal back from a command that has failed to start.
func (t *terminal) undoPrepare() {
	if t.modes != nil {
		t.giveTo(t.caller)
	}
}

// serveRequest gives the terminal to a command that waits for it, if the caller has it.
func (t *terminal) serveRequest() {
	if t.isRequested && t.belongsTo(t.caller) {
		t.isRequested = false
		t.saveModes()
		t.giveTo(t.command)
		_ = syscall.Kill(-t.command, syscall.SIGCONT) // It may have been killed meanwhile.
	}
}

// commandStopped stops the caller's group too, if job control has stopped the command. The user's shell then sees
// a stopped job, and can continue it.
func (t *terminal) commandStopped(by syscall.Signal) {
	if t.fd < 0 {
		return
	}
	switch {
	case by == syscall.SIGTTIN, by == syscall.SIGTTOU:
		t.isRequested = true
		if !t.belongsTo(t.caller) {
			_ = syscall.Kill(-t.caller, by) // If the caller is gone, the command is killed.
		}
	case t.hasShell() && (by == syscall.SIGTSTP || t.belongsTo(t.command)):
		t.takeBack()
		_ = syscall.Kill(-t.caller, syscall.SIGSTOP) // The caller would only pass SIGTSTP on.
	case by == syscall.SIGTSTP: // Nobody could continue the job.
		_ = syscall.Kill(-t.command, syscall.SIGCONT)
	}
}

// hasShell reports whether the caller's group is a job that a shell can continue. The group of a session's leader is not.
func (t *terminal) hasShell() bool {
	session, _ := unix.Getsid(0) // This cannot fail for the own process.
	return t.caller != session
}

// callerRequested handles a SIGTTIN or SIGTTOU to the caller's group, which has stopped all its members but the caller.
func (t *terminal) callerRequested() {
	switch {
	case t.belongsTo(t.command): // Another program of the pipeline needs the terminal.
		t.isInteractive = false
		t.giveTo(t.caller)
		_ = syscall.Kill(-t.caller, syscall.SIGCONT) // If the caller is gone, the command is killed.
	case t.isRequested && t.hasShell() && !t.belongsTo(t.caller): // The signal is from commandStopped.
		_ = syscall.Kill(t.callerPID, syscall.SIGSTOP)
	}
}

// reportInterrupt is called if SIGINT has killed the command, and returns whether that was in the foreground. If the
// command had the terminal, the caller's group has missed the Ctrl-C, and gets it now.
func (t *terminal) reportInterrupt(cameFromCaller bool) bool {
	hadTerminal := t.belongsTo(t.command)
	if hadTerminal && !cameFromCaller {
		_ = syscall.Kill(-t.caller, syscall.SIGINT) // The caller may be gone.
	}
	return hadTerminal || t.belongsTo(t.caller)
}

// resume is called before a stopped job continues.
func (t *terminal) resume() {
	t.isRequested = false
	if t.isInteractive && t.belongsTo(t.caller) {
		t.saveModes()
		t.giveTo(t.command)
	}
}

func (t *terminal) takeBack() {
	if t.belongsTo(t.command) {
		t.giveTo(t.caller)
	}
}

// finish returns the terminal to the caller. A command that was cut short may have left it in raw mode.
func (t *terminal) finish(wasCutShort bool) {
	if wasCutShort && t.modes != nil && t.belongsTo(t.command) {
		_ = term.Restore(t.fd, t.modes) // This fails if the terminal is gone.
	}
	t.takeBack()
}
