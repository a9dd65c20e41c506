//go:build !linux

package memorykv

// askHuge does nothing where there is no such hint.
func askHuge(uintptr) {}
