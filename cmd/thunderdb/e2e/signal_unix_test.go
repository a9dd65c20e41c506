//go:build unix

package e2e

import (
	"os"
	"syscall"
)

// These signals pause and resume a process.
const sigStop, sigCont = syscall.SIGSTOP, syscall.SIGCONT

func signalPID(pid int, s syscall.Signal) error { return syscall.Kill(pid, s) }

// ownGroup returns the attributes that start a process in a new process group.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// killGroup kills a process that was started with ownGroup, and its children.
func killGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) }

// asUser returns the attributes that start a process with another user and group ID.
func asUser(id uint32) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id}}
}
