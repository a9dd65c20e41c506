package antientropy

import (
	"testing"
	"time"
)

func TestDeprecatedLast(t *testing.T) {
	onBench(t, Config{}, func(w *bench) {
		if !w.Last().Equal(time.Now()) {
			t.Errorf("Last is %s, want the start of the first round", w.Last())
		}
	})
}
