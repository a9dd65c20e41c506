//go:build !unix || simulation

package process

// `make sim` sets the tag simulation, because a run that depends on real resource usage cannot be replayed.

// CPUTime is unknown in this build.
func CPUTime() (user, system int64, known bool) { return 0, 0, false }

// ResidentBytes is unknown in this build.
func ResidentBytes() int64 { return 0 }
