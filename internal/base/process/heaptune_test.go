package process

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

func TestHeapHeadroom(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		heap     heap
		percent  int
		wasteful bool
	}{
		"before the first collection": {heap{}, 800, false},
		"few entries":                 {heap{live: 8 * mib, scanned: 4 * mib, held: 40 * mib}, 400, true},
		"many entries":                {heap{live: 8000 * mib, scanned: 20 * mib, held: 8100 * mib}, 12, false},
		"after a load":                {heap{live: 8000 * mib, scanned: 20 * mib, held: 9000 * mib}, 12, true},
		"many connections":            {heap{live: 400 * mib, scanned: 600 * mib, held: 400 * mib}, 100, false},
	} {
		if percent, wasteful := tt.heap.percent(), tt.heap.wasteful(); percent != tt.percent || wasteful != tt.wasteful {
			t.Errorf("%s: GOGC is %d, and wasteful %t", name, percent, wasteful)
		}
	}
	if h := readHeap(); h.held == 0 || h.allocated == 0 { // it panics for a metric that Go has dropped
		t.Errorf("this process has the heap %+v", h)
	}
}

// Memory is given back while a process is quiet, and never while it is busy.
func TestTune(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 90500*time.Millisecond)
		defer stop()
		began, h, percent := time.Now(), heap{live: 8 * mib}, 100
		second := func() int { return int(time.Since(began).Seconds()) }
		var did []string
		note := func(what string) { did = append(did, fmt.Sprint(second(), " ", what)) }
		process{
			read: func() heap {
				switch s := second(); {
				case s <= 15: // a load
					h.allocated, h.held = h.allocated+100*mib, 40*mib
				case s == 40, s == 75, s == 76: // a little garbage
					h.allocated, h.held = h.allocated+2*mib, h.held+2*mib
				case s == 50: // a load that leaves none
					h = heap{live: 64 * mib, held: 64 * mib, allocated: h.allocated + 56*mib}
				}
				return h
			},
			setGCPercent: func(to int) (was int) {
				note(fmt.Sprint("GOGC=", to))
				was = percent
				percent = to
				return was
			},
			// It uses its whole quota from second 70 to 80.
			cpuTime:        func() time.Duration { return time.Duration(min(max(second()-70, 0), 10)) * time.Second / 10 },
			cpuLimit:       func() float64 { return 0.1 },
			freeOSMemory:   func() { note("free"); h.held = h.live },
			pauseHugePages: func() func() { note("pause"); return func() { note("resume") } },
		}.tune(ctx)
		want := []string{"1 GOGC=400", "25 pause", "25 free", "45 free", "50 GOGC=50", "50 resume", "60 pause", "60 free", "90 free"}
		if !slices.Equal(did, want) {
			t.Errorf("by second, it did\n%q, want\n%q", did, want)
		}
	})
}
