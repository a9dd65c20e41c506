//go:build !unix

package process

// FileLimit returns how many files and connections this process may have open.
func FileLimit() int { return 1 << 30 }
