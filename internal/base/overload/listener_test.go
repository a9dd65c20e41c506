package overload

import (
	"math"
	"testing"
	"testing/synctest"
	"time"
)

type fakeBacklog struct{ length, limit int }

func (b *fakeBacklog) Backlog() int     { return b.length }
func (b *fakeBacklog) SetBacklog(n int) { b.limit = n }

func TestPacer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cpus                  float64
		backlog               int
		congested, crowded    bool
		wantPaced, wantsShort bool
	}{
		"busy":              {cpus: 1, backlog: 4096},
		"remote bottleneck": {cpus: 0.3, congested: true, crowded: true},
		"fallen behind":     {cpus: 1, backlog: 4096, congested: true, wantsShort: true},
		"crowded":           {cpus: 1, congested: true, crowded: true, wantPaced: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			kernel := &fakeBacklog{length: c.backlog, limit: math.MaxInt32}
			p := pacer{
				crowded:   func() bool { return c.crowded },
				congested: func() bool { return c.congested },
				cpuTime:   func() time.Duration { return time.Duration(c.cpus * float64(time.Since(began))) },
				cpuLimit:  func() float64 { return 1 },
				kernel:    kernel,
			}
			accept := func() (paced, short bool) {
				for range 16000 {
					p.wait()
					time.Sleep(time.Millisecond / 4)
				}
				return p.acceptRate <= acceptsPerCPU, kernel.limit < math.MaxInt32
			}
			if paced, short := accept(); paced != c.wantPaced || short != c.wantsShort {
				t.Errorf("%s: %.0f connections per second, backlog %d", name, p.acceptRate, kernel.limit)
			}
			c.congested = false
			c.crowded = false
			if paced, short := accept(); paced || short {
				t.Errorf("%s, afterwards: %.0f connections per second, backlog %d", name, p.acceptRate, kernel.limit)
			}
		})
	}
}
