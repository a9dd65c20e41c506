//go:build unix

package hangup

import (
	"errors"
	"syscall"

	"golang.org/x/term"
)

// terminalLinks counts the ways in which the process reaches a live terminal: its standard streams, which
// may all be redirected, and its controlling terminal.
func terminalLinks() int {
	links := 0
	for _, fd := range []int{syscall.Stdin, syscall.Stdout, syscall.Stderr} {
		if term.IsTerminal(fd) {
			links++
		}
	}
	if hasControllingTerminal() {
		links++
	}
	return links
}

func hasControllingTerminal() bool {
	fd, err := syscall.Open("/dev/tty", syscall.O_RDONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		// Other errors, such as a lack of file descriptors, must not look like a hang-up.
		return !errors.Is(err, syscall.ENXIO) && !errors.Is(err, syscall.EIO)
	}
	_ = syscall.Close(fd) // Nothing was written.
	return true
}
