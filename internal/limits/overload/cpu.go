package overload

import (
	"math"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/process"
)

// cpuMeter compares the process's CPU usage with what it can get. That is less than its limit if other processes, such as
// further nodes, use the same CPUs.
type cpuMeter struct {
	readTime  func() time.Duration
	readSpare func() (time.Duration, bool)
	readLimit func() float64

	measuredAt time.Time
	total      time.Duration
	totalSpare time.Duration
	// used is the number of CPUs that the process kept busy in the period before measuredAt. spare is how many more
	// the machine had left, or infinity if that is unknown.
	used, spare float64

	lastLimit float64
	limitAt   time.Time
}

func newCPUMeter() cpuMeter {
	return cpuMeter{readTime: cpuTime, readSpare: process.SpareCPUTime, readLimit: process.CPULimit}
}

func cpuTime() time.Duration {
	user, system, _ := process.CPUTime() // If it is unknown, the process never counts as saturated.
	return time.Duration(user + system)
}

// measure starts the next period if it is due.
func (m *cpuMeter) measure() {
	elapsed := time.Since(m.measuredAt)
	if elapsed < pacePeriod {
		return
	}
	total := m.readTime()
	m.used = float64(total-m.total) / float64(elapsed)
	m.total = total
	m.spare = math.Inf(1)
	if totalSpare, ok := m.readSpare(); ok {
		m.spare = max(0, float64(totalSpare-m.totalSpare)/float64(elapsed))
		m.totalSpare = totalSpare
	}
	m.measuredAt = time.Now()
}

// limit is cached, because it comes from several files.
func (m *cpuMeter) limit() float64 {
	const maxAge = 5 * time.Second
	if m.measuredAt.Sub(m.limitAt) >= maxAge {
		m.lastLimit = m.readLimit()
		m.limitAt = m.measuredAt
	}
	return m.lastLimit
}

// load returns the usage as a fraction of what the process can get.
func (m *cpuMeter) load() float64 {
	const leastShare = 0.1 // A process that uses less than this part of its limit could get more, even on a busy machine.
	limit := m.limit()
	available := max(m.used+m.spare, leastShare*limit)
	return m.used / min(limit, available)
}
