package health

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestSkewedClocks(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	at := func(d time.Duration) ClockOffset { return ClockOffset{d, d} }
	for name, c := range map[string]struct {
		clocks []ClockOffset
		want   []string
	}{
		"tolerated skew": {clocks: []ClockOffset{{}, at(400 * ms), {}}},
		"slow answers":   {clocks: []ClockOffset{{}, {-900 * ms, 0}, {0, 900 * ms}}},
		"the observer is wrong, and an answer is slow": {
			[]ClockOffset{{}, at(-time.Hour), {-time.Hour, -time.Hour + 900*ms}}, []string{"the clock of s1 is 1h0m0s ahead of the majority"},
		},
		"two of five": {
			[]ClockOffset{{}, {}, {}, at(2 * time.Second), at(-time.Minute)},
			[]string{"the clock of s4 is 2s ahead of the majority", "the clock of s5 is 1m0s behind the majority"},
		},
		"tolerated skews add up": {
			[]ClockOffset{{}, at(400 * ms), at(-400 * ms)}, []string{"the clock of s2 is 800ms ahead of that of s3, and no majority shows which is right"},
		},
	} {
		v := View{Stats: map[string]Stats{}}
		for i := range c.clocks {
			v.Stats[fmt.Sprint("s", i+1)] = Stats{Clock: &c.clocks[i]}
		}
		var got []string
		for _, p := range v.skewedClocks() {
			got = append(got, p.What)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
