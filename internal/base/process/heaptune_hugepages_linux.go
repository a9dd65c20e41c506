package process

import "golang.org/x/sys/unix"

// pauseHugePages disables transparent huge pages for this process until resume is called. Otherwise the kernel
// merges mostly released ranges into huge pages, which makes them resident again within a minute.
func pauseHugePages() (resume func()) {
	if off, err := unix.PrctlRetInt(unix.PR_GET_THP_DISABLE, 0, 0, 0, 0); off != 0 || err != nil {
		return func() {} // They are already disabled, or the setting is unavailable.
	}
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) // On failure, more memory stays resident.
	return func() { _ = unix.Prctl(unix.PR_SET_THP_DISABLE, 0, 0, 0, 0) }
}
