//go:build unix

package demo

import (
	"os"
	"syscall"
)

// canPause says whether suspend and resume work.
const canPause = true

// apart has a process not get the Ctrl-C that is meant for this one.
func apart() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func suspend(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }
func resume(p *os.Process) error  { return p.Signal(syscall.SIGCONT) }
