package main

import "testing"

func TestHeapHeadroom(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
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
