package process

import "golang.org/x/sys/unix"

// pauseHugePages keeps the kernel from making huge pages for this process until resume is called.
// It makes them also where most of the memory was given back, and so undoes that within a minute.
func pauseHugePages() (resume func()) {
	if off, err := unix.PrctlRetInt(unix.PR_GET_THP_DISABLE, 0, 0, 0, 0); off != 0 || err != nil {
		return func() {} // whoever has started the process wants none
	}
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) // at worst more stays resident
	return func() { _ = unix.Prctl(unix.PR_SET_THP_DISABLE, 0, 0, 0, 0) }
}
