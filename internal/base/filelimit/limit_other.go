//go:build !unix

package filelimit

// Current returns how many files and connections this process may have open.
func Current() int { return 1 << 30 }
