package replica

import (
	"slices"
	"sync"
	"time"
)

// latencyWindow is how long a finished save counts towards the write latency.
const latencyWindow = 5 * time.Second

// recentSaves holds the durations of a store's last metadata saves. It is safe for concurrent use.
type recentSaves struct {
	mu    sync.Mutex
	saves []save
	// last and previous are the durations of the two latest saves, however old they are.
	last, previous time.Duration
}

type save struct{ began, ended time.Time }

func (s save) old() bool { return time.Since(s.ended) > latencyWindow }

func (r *recentSaves) add(began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.saves = append(slices.DeleteFunc(r.saves, save.old), save{began, time.Now()})
	r.previous = r.last
	r.last = time.Since(began)
}

// WriteLatency returns the mean duration of the metadata saves in the last five seconds, or 0 for a store that
// never blocks. The node makes such a save every second and syncs it like any write, so the measurement needs no
// client traffic. A save that hangs or keeps failing is included with its duration so far, if that raises the
// mean.
func (d *StallDetector) WriteLatency() time.Duration {
	d.recent.mu.Lock()
	defer d.recent.mu.Unlock()
	var sum, count time.Duration
	for _, s := range d.recent.saves {
		if !s.old() {
			sum += s.ended.Sub(s.began)
			count++
		}
	}
	return max(sum/max(count, 1), (sum+d.Silent())/(count+1))
}

// TypicalLatency returns the median duration of the last two metadata saves and the one in progress. Unlike
// WriteLatency, it ignores a single save that hangs.
func (d *StallDetector) TypicalLatency() time.Duration {
	d.recent.mu.Lock()
	defer d.recent.mu.Unlock()
	durations := []time.Duration{d.recent.previous, d.recent.last, d.Silent()}
	slices.Sort(durations)
	return durations[1]
}
