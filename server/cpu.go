package server

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// measureCPU keeps an overloaded machine from using up the time limits of a pool's scripts and transactions.
// pool may be nil.
func measureCPU(pool *work.Pool) *work.Pool {
	if _, _, known := process.CPUTime(); known && pool != nil {
		pool.MeasureCPU(func() time.Duration {
			user, system, _ := process.CPUTime()
			return time.Duration(user + system)
		})
	}
	return pool
}
