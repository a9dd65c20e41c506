//go:build cgo && !race

package cmemory

/*
#include <malloc.h>

// glibc keeps freed memory in up to eight arenas for each of the host's cores. It fixes their number once
// a few threads have started, which can be before any of our Go code runs.
__attribute__((constructor)) static void limit_arenas(void) {
#ifdef __GLIBC__
	mallopt(M_ARENA_MAX, 2);
#endif
}

static void map_from(int bytes) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, bytes);
	mallopt(M_TRIM_THRESHOLD, 2 * bytes);
#endif
}
*/
import "C"

import (
	"fmt"
	"os"
)

const enabled = true

// mapFrom gives each allocation of at least that size its own mapping, which is released as soon as it is freed.
func mapFrom(bytes int64) { C.map_from(C.int(bytes)) }

// resident returns the process's resident memory without mapped files, or 0 if that is unknown.
func resident() int64 {
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	var size, pages, filePages int64
	if _, err := fmt.Sscan(string(statm), &size, &pages, &filePages); err != nil {
		return 0
	}
	return (pages - filePages) * int64(os.Getpagesize())
}
