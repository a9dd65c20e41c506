//go:build unix

package process

import "golang.org/x/sys/unix"

// FileLimit returns how many files and connections this process may have open.
func FileLimit() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 1 << 10 // A conservative, common default.
	}
	return int(min(limit.Cur, 1<<30))
}
