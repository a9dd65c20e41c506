//go:build !linux

package memorykv

// askHuge does nothing, because huge pages are requested only on Linux.
func askHuge(uintptr) {}
