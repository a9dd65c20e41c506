//go:build unix && !linux

package supervise

import (
	"os"
	"syscall"
)

func executable() (string, error) { return os.Executable() }

// adoptDescendants does nothing, because only Linux lets a process adopt orphans portably.
func adoptDescendants(*syscall.SysProcAttr) {}

// descendantsOutside finds none, so only the command's process group is signalled.
func descendantsOutside(int) []int { return nil }
