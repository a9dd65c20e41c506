//go:build !linux

package process

import "time"

// SpareCPUTime is unknown on this system.
func SpareCPUTime() (spare time.Duration, ok bool) { return 0, false }
