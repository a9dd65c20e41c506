// Package process adapts a node to the process that it runs in. It reports resource use and limits, and tunes the
// garbage collector.
package process

import (
	"fmt"
	"os"
)

// ResidentBytes returns the resident memory, or 0 on systems other than Linux.
func ResidentBytes() int64 {
	var size, resident int64
	if statm, err := os.ReadFile("/proc/self/statm"); err == nil {
		_, _ = fmt.Sscan(string(statm), &size, &resident) // 0 stands for unknown
	}
	return resident * int64(os.Getpagesize())
}
