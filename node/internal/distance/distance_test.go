package distance

import (
	"math/rand/v2"
	"testing"
	"time"
)

const (
	ms       = time.Millisecond
	loopback = 50 * time.Microsecond
)

// probedLink is a link with a clock of its own.
type probedLink struct {
	Link
	now time.Time
}

func (l *probedLink) probe(duration, interval time.Duration, roundTrip func() time.Duration) {
	for range duration / interval {
		l.now = l.now.Add(interval)
		l.Sample(l.now, roundTrip())
	}
}

func always(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

func linkAt(d time.Duration) *probedLink {
	l := new(probedLink)
	l.probe(minSimilar*time.Second, time.Second, always(d))
	return l
}

func TestDistanceFollowsARouteChange(t *testing.T) {
	t.Parallel()
	l := linkAt(loopback)
	l.probe(2*period+2*time.Second, time.Second, always(20*ms))
	if got := l.Distance(); got != 20*ms {
		t.Errorf("on the longer route: %v", got)
	}
	l.Bound(l.now, 2*ms)
	if got := l.Distance(); got != 2*ms {
		t.Errorf("on the shorter route: %v", got)
	}
}

func TestLoadDoesNotRaiseTheDistance(t *testing.T) {
	t.Parallel()
	dice := rand.New(rand.NewPCG(1, 2))
	queued := func() time.Duration { return ms + time.Duration(dice.ExpFloat64()*float64(10*ms)) }
	l := linkAt(loopback)
	for range 20 {
		l.probe(period, 100*ms, queued)
		if got := l.Distance(); got != loopback {
			t.Fatalf("the distance is %v", got)
		}
	}
}

func TestSlowWritesGiveNoDistance(t *testing.T) {
	t.Parallel()
	var l Link
	for i := range int64(100) {
		l.Bound(time.Unix(i, 0), 10*ms)
	}
	if got := l.Distance(); got != 0 {
		t.Errorf("the distance is %v", got)
	}
}

func TestTableComparesPeers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b, usual time.Duration
		nearer      bool
	}{
		{loopback, 4 * loopback, 0, false},
		{2 * ms, 3 * ms, 2 * ms, false},
		{2 * ms, 20 * ms, 2 * ms, true},
		{loopback, 2 * ms, 0, true},
	} {
		a := linkAt(c.a)
		var table Table
		table.SetLinks(map[string]*Link{"a": &a.Link, "b": &linkAt(c.b).Link})
		table.Refresh(a.now)
		if table.Usual() != c.usual || table.Nearer("a", "b") != c.nearer || table.Nearer("b", "a") {
			t.Errorf("%+v: Usual is %v, and Nearer %t", c, table.Usual(), table.Nearer("a", "b"))
		}
	}
}

func TestUnmeasuredPeerIsTriedAgain(t *testing.T) {
	t.Parallel()
	near := linkAt(2 * ms)
	var table Table
	table.SetLinks(map[string]*Link{"near": &near.Link, "far": &linkAt(20 * ms).Link})
	near.probe(forgetAfter, time.Second, always(2*ms))
	table.Refresh(near.now)
	if !table.Nearer("far", "near") {
		t.Error("the peer is still avoided")
	}
}

func TestOnlyConsistentlySlowFsyncsMakeWritesWait(t *testing.T) {
	t.Parallel()
	var table Table
	l := &linkAt(loopback).Link
	for range minFsyncSamples {
		table.SampleFsync(5 * ms)
	}
	if table.WriteWait(l) != 5*ms+loopback || table.ReadWait(l) != 0 {
		t.Errorf("writes wait for %v, and reads for %v", table.WriteWait(l), table.ReadWait(l))
	}
	table.SampleFsync(ms / 4)
	for periods, want := range []time.Duration{0, 5*ms + loopback} {
		for range fsyncPeriod {
			table.SampleFsync(5 * ms)
		}
		if got := table.WriteWait(l); got != want {
			t.Errorf("%d periods after a quick fsync, writes wait for %v, want %v", periods+1, got, want)
		}
	}
}

func TestPeerWithErraticRoundTripsIsNotPreferred(t *testing.T) {
	t.Parallel()
	near := linkAt(2 * ms)
	var erratic Link
	for _, roundTrip := range []time.Duration{20 * ms, 80 * ms, 45 * ms, 200 * ms} {
		erratic.Sample(near.now, roundTrip)
	}
	var table Table
	table.SetLinks(map[string]*Link{"near": &near.Link, "erratic": &erratic})
	table.Refresh(near.now)
	if table.Nearer("erratic", "near") || !table.Nearer("near", "erratic") {
		t.Error("reads do not prefer the near peer")
	}

	near.probe(forgetAfter, time.Second, always(2*ms))
	table.Refresh(near.now)
	if !table.Nearer("erratic", "near") {
		t.Error("the erratic peer is never tried again")
	}
}
