package memorykv

import "syscall"

// askHuge requests huge pages for the heapStep bytes that start at the given address. This is only a hint, so
// errors are ignored: memory may be too fragmented, or huge pages may be disabled.
func askHuge(at uintptr) {
	_, _, _ = syscall.RawSyscall(syscall.SYS_MADVISE, at, heapStep, syscall.MADV_HUGEPAGE)
}
