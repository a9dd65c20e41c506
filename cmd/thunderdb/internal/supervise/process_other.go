//go:build unix && !linux

package supervise

import (
	"os"
	"syscall"
)

func executable() (string, error) { return os.Executable() }

// These do nothing outside Linux.
func adoptOrphans()                      {}
func dieWithParent(*syscall.SysProcAttr) {}
func setProcessName(string)              {}

// descendantsOutside finds none, so only the command's process group is signalled.
func descendantsOutside(int) []int { return nil }
