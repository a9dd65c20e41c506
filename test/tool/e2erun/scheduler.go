package main

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	// sampleInterval is long enough for a new test to show its load before the next one starts.
	sampleInterval = time.Second
	// minSpareCPUs is how much CPU time must be left over for another test to start. A lower value saves nothing:
	// a test that is slowed down keeps its nodes and its load running for longer.
	minSpareCPUs = 0.5
	// maxTestsPerCPU limits the load if waiting tests become busy together.
	maxTestsPerCPU = 3
)

// scheduler decides how many tests run at once.
type scheduler struct {
	cpus int
	// spareCPUs returns how many CPUs were left over on average since its last call.
	spareCPUs func() float64
	run       func(context.Context, test) result
}

// runAll starts the tests in order until ctx ends, and waits for them. It calls done on the caller's goroutine.
func (s scheduler) runAll(ctx context.Context, waiting []test, done func(result)) {
	samples := time.NewTicker(sampleInterval)
	defer samples.Stop()
	results := make(chan result)
	running := 0
	hasSpareCPU := false
	for {
		canStart := len(waiting) > 0 && ctx.Err() == nil
		mayOversubscribe := hasSpareCPU && running < maxTestsPerCPU*s.cpus
		fits := running < s.cpus || mayOversubscribe
		if canStart && fits {
			next := waiting[0]
			waiting = waiting[1:]
			running++
			hasSpareCPU = false
			go func() { results <- s.run(ctx, next) }()
			continue
		}
		if running == 0 {
			return
		}
		select {
		case r := <-results:
			running--
			done(r)
		case <-samples.C:
			hasSpareCPU = s.spareCPUs() >= minSpareCPUs
		}
	}
}

// ticksPerSecond is the unit of /proc/stat.
const ticksPerSecond = 100

// cpuMeter measures the CPU time that is idle or goes to work of low priority. Its zero value is ready.
type cpuMeter struct {
	ticks   int64
	sampled time.Time
}

// spare returns the average since the last call. It is 0 at first, and on systems other than Linux.
func (m *cpuMeter) spare() float64 {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	last := *m
	m.ticks = spareTicks(string(stat))
	m.sampled = time.Now()
	if last.sampled.IsZero() {
		return 0
	}
	return float64(m.ticks-last.ticks) / ticksPerSecond / m.sampled.Sub(last.sampled).Seconds()
}

// spareTicks adds the columns nice and idle of the first line of /proc/stat. It returns 0 if they are missing.
func spareTicks(stat string) int64 {
	const niceColumn, idleColumn = 2, 4
	line, _, _ := strings.Cut(stat, "\n")
	fields := strings.Fields(line)
	if len(fields) <= idleColumn {
		return 0
	}
	nice, _ := strconv.ParseInt(fields[niceColumn], 10, 64)
	idle, _ := strconv.ParseInt(fields[idleColumn], 10, 64)
	return nice + idle
}
