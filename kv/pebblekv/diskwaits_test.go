package pebblekv

import (
	"testing"
	"time"
)

func TestDiskWaitsAreCommonOnlyIfManyReadsAreSlow(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		oneIn, bytes int
		want         bool
	}{
		"a slow disk":                     {1, 4 << 10, true},
		"a slow disk, nine tenths cached": {10, 4 << 10, true},
		"a descheduled thread":            {100, 4 << 10, false},
		"copying of large values":         {1, 2 << 20, false},
	} {
		var waits diskWaits
		for i := range 1001 {
			waits.recordLookup()
			if i%test.oneIn == 0 {
				waits.recordRead(time.Millisecond, test.bytes)
			}
		}
		if got := waits.areCommon(); got != test.want {
			t.Errorf("with %s, areCommon = %t, want %t", name, got, test.want)
		}
	}
}
