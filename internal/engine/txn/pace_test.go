package txn

import (
	"testing"
	"time"
)

func TestStepsGrowOnlyWhileRoundTripsDominate(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fixed, perKey time.Duration
		want          int
	}{
		"fast network": {time.Millisecond, 0, claimsPerStep},
		"slow network": {200 * time.Millisecond, 10 * time.Microsecond, maxKeys},
		"busy CPUs":    {0, time.Millisecond, 2 * claimsPerStep},
	} {
		p := newPace()
		for range 20 {
			p.observe(test.fixed + time.Duration(p.keys)*test.perKey)
		}
		if p.keys != test.want {
			t.Errorf("%s: %d keys per step, want %d", name, p.keys, test.want)
		}
	}
}
