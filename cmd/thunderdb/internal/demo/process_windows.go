package demo

import (
	"errors"
	"os"
	"syscall"
)

// canPause says whether suspend and resume work.
const canPause = false

// ownProcessGroup returns attributes that keep a child process from receiving the terminal's Ctrl-C.
func ownProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

func suspend(*os.Process) error { return errors.ErrUnsupported }
func resume(*os.Process) error  { return errors.ErrUnsupported }
