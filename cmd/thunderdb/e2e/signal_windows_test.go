package e2e

import (
	"errors"
	"os"
	"syscall"
)

// Windows cannot pause a process with a signal, so sending these fails.
const sigStop, sigCont = syscall.Signal(-1), syscall.Signal(-2)

func signalPID(int, syscall.Signal) error { return errors.ErrUnsupported }

// ownGroup returns the attributes that start a process in a new process group.
func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// killGroup kills only the process itself, because Windows cannot kill a process group.
func killGroup(p *os.Process) { _ = p.Kill() }

// asUser returns nil, because Windows has no numeric user IDs.
func asUser(uint32) *syscall.SysProcAttr { return nil }
