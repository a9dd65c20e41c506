package oserr

import "fmt"

// ListPortsCommand returns a command of an operating system that shows which process uses each TCP and UDP port.
func ListPortsCommand(goos string) string {
	switch goos {
	case "linux":
		return "ss -lntup"
	case "windows":
		return "netstat -ano"
	}
	return "lsof -nP -i"
}

// WriteAccessAdvice says how to let a user write to a directory. Windows has no numeric user IDs, so uid is ignored there.
func WriteAccessAdvice(goos string, uid int, dir string) string {
	if goos == "windows" {
		return fmt.Sprintf("give this account write access to %s, for example with icacls", dir)
	}
	return fmt.Sprintf("give user %d write access to %s, for example with chown", uid, dir)
}
