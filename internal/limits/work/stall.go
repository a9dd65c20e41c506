package work

import (
	"runtime"
	"time"
)

// A task that the scheduler has given a CPU may still not run: other goroutines, other processes or a
// container's CPU quota can take its place. That time is a wait too, so this file measures it.

const (
	// giveWayEvery is how long a task runs before it lets other goroutines run.
	giveWayEvery = time.Millisecond / 2
	// sampleEvery is long enough for systems that count CPU time in ticks.
	sampleEvery = 50 * time.Millisecond
)

// MeasureCPU gives the pool the CPU time of the process. Without it, time in which the process does not
// run counts as its tasks' own. It must be called before the pool is used.
func (p *Pool) MeasureCPU(used func() time.Duration) { p.cpuUsed = used }

// stallMeter measures the stalls of one task.
type stallMeter struct {
	gaveWay time.Time
	// The current sample began at sampled, when the process had used cpu. known is the waits since then
	// that have been counted already.
	sampled    time.Time
	cpu, known time.Duration
}

// giveWay lets other goroutines run if that is due. It returns how long the task has not run although
// it had a CPU, as far as that has become known since the last call. cpuUsed may be nil.
func (m *stallMeter) giveWay(cpuUsed func() time.Duration) (stalled time.Duration) {
	before := time.Now()
	if before.Sub(m.gaveWay) < giveWayEvery {
		return 0
	}
	runtime.Gosched()
	m.gaveWay = time.Now()
	stalled = m.gaveWay.Sub(before)
	m.known += stalled
	elapsed := m.gaveWay.Sub(m.sampled)
	if cpuUsed == nil || elapsed < sampleEvery {
		return stalled
	}
	// The task cannot have run for longer than the whole process has.
	cpu := cpuUsed()
	if !m.sampled.IsZero() {
		stalled += max(0, elapsed-m.known-(cpu-m.cpu))
	}
	m.sampled = m.gaveWay
	m.cpu = cpu
	m.known = 0
	return stalled
}
