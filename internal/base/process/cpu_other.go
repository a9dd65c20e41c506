//go:build !unix

package process

// CPUTime is unknown on this system.
func CPUTime() (user, system int64, known bool) { return 0, 0, false }
