//go:build !linux

package process

// pauseHugePages does nothing where the kernel makes none by itself.
func pauseHugePages() (resume func()) { return func() {} }
