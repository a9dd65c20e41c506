//go:build !linux

package process

// pauseHugePages does nothing, because transparent huge pages are specific to Linux.
func pauseHugePages() (resume func()) { return func() {} }
