//go:build unix

package demo

import (
	"os"
	"syscall"
)

// canPause says whether suspend and resume work.
const canPause = true

// ownProcessGroup returns attributes that keep a child process from receiving the terminal's Ctrl-C.
func ownProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func suspend(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }
func resume(p *os.Process) error  { return p.Signal(syscall.SIGCONT) }
