package timelimit

import (
	"testing"
	"time"
)

func TestMayShare(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		shortest, longest time.Duration
		want              bool
	}{
		{0, 0, true}, // Neither has a deadline.
		{0, time.Second, false},
		{7 * time.Second, 8 * time.Second, true},
		{7*time.Second - 1, 8 * time.Second, false},
	} {
		if got := MayShare(c.shortest, c.longest); got != c.want {
			t.Errorf("MayShare(%v, %v) is %t, want %t", c.shortest, c.longest, got, c.want)
		}
	}
}

func TestMayShareAfter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		wait, shortest time.Duration
		want           bool
	}{
		{0, 7 * time.Second, true},
		{time.Second, 6 * time.Second, true},
		{time.Second, 6*time.Second - 1, false},
		{time.Minute, 4*time.Second - 1, false},
	} {
		if got := MayShareAfter(c.wait, c.shortest, 8*time.Second); got != c.want {
			t.Errorf("MayShareAfter(%v, %v, 8s) is %t, want %t", c.wait, c.shortest, got, c.want)
		}
	}
}
