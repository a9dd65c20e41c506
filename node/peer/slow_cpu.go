package peer

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
)

// cpuMeter measures how much of its CPU limit the process uses. The zero value is ready to use. It is not safe for
// concurrent use.
type cpuMeter struct {
	readings []cpuReading // They span the last slowness.Window, oldest first.
	usage    slowness.CPUUsage
}

type cpuReading struct {
	at    time.Time
	used  time.Duration
	limit float64
}

// measure returns the usage in the window that ends now. It asks the system at most once a second.
func (m *cpuMeter) measure(now time.Time) slowness.CPUUsage {
	if n := len(m.readings); n > 0 && now.Sub(m.readings[n-1].at) < time.Second {
		return m.usage
	}
	user, system, _ := process.CPUTime() // If it is unknown, the node never counts as busy.
	latest := cpuReading{at: now, used: time.Duration(user + system), limit: process.CPULimit()}
	m.readings = append(m.readings, latest)
	for now.Sub(m.readings[0].at) > slowness.Window {
		m.readings = m.readings[1:]
	}
	first := m.readings[0]
	m.usage = slowness.CPUUsage{
		Used:  (latest.used - first.used).Seconds() / max(1, now.Sub(first.at).Seconds()),
		Limit: latest.limit,
	}
	for _, r := range m.readings { // Use the lowest limit, because the delays may predate a raised quota.
		m.usage.Limit = min(m.usage.Limit, r.limit)
	}
	return m.usage
}
