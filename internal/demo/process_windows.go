package demo

import (
	"errors"
	"os"
	"syscall"
)

// canPause says whether suspend and resume work.
const canPause = false

// apart has a process not get the Ctrl-C that is meant for this one.
func apart() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

func suspend(*os.Process) error { return errors.ErrUnsupported }
func resume(*os.Process) error  { return errors.ErrUnsupported }
