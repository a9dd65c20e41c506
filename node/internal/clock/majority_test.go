package clock

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

const (
	second = int64(1000)
	hour   = 3600 * second
)

// A node judges by its own clock, unless a majority of all members contradicts it;
// and nothing is over for good before a majority of the clocks says so.
func TestClocksAreOutvoted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, clocksAreOutvoted) // where no time passes between the readings
}

func clocksAreOutvoted(t *testing.T) {
	const now = 1000 * hour
	for name, c := range map[string]struct {
		members      int
		own          int64
		others       []int64
		want, passed int64
	}{
		"alone":                          {1, hour, nil, hour, hour},
		"all agree":                      {3, 0, []int64{0, 0}, 0, 0},
		"nearly":                         {3, 400, []int64{0, 0}, 400, 0},
		"ahead of both":                  {3, hour, []int64{0, 0}, 0, 0},
		"behind both":                    {3, -hour, []int64{0, 0}, 0, 0},
		"another is ahead":               {3, 0, []int64{hour, 0}, 0, 0},
		"another is behind":              {3, 0, []int64{0, -hour}, 0, 0},
		"all differ, and it is ahead":    {3, hour, []int64{0, -hour}, 0, 0},
		"one against one":                {2, hour, []int64{0}, hour, 0},
		"one is away":                    {3, hour, []int64{0}, hour, 0},
		"all are away":                   {3, 5, nil, 5, 5},
		"two against two":                {4, hour, []int64{hour, 0, 0}, hour, 0},
		"two against three":              {5, hour, []int64{hour, 0, 0, 0}, 0, 0},
		"three against two, they may be": {5, hour, []int64{hour, hour, 0, 0}, hour, hour},
	} {
		m := newMajority(kv.NewClock(func() time.Time { return time.UnixMilli(now + c.own) }))
		m.update(func(yield func(reading) bool) {
			for _, shown := range c.others {
				yield(reading{now + shown, time.Now(), time.Now()})
			}
		}, c.members)
		if got := m.now() - now; got != c.want {
			t.Errorf("%s: it is %d, want %d", name, got, c.want)
		}
		if off := m.others.Load().offset(now+c.own, time.Now()); (max(off, -off) > kv.MaxAhead.Milliseconds()) != (c.want != c.own) {
			t.Errorf("%s: the clock is said to be off by %d", name, off)
		}
		if got := m.passed.Load() - now; got != c.passed {
			t.Errorf("%s: %d has passed, want %d", name, got, c.passed)
		}
	}
}

// Of many members, some are asked each second, all in turn. At first, and of few, it is all.
func TestMembersAreAskedInTurn(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 3, askedAtOnce + 1, 40} {
		storages := make([]uint64, count)
		for i := range storages {
			storages[i] = uint64(i + 1)
		}
		r := ringtest.New(t, 1, storages...)
		s := &topology.State{Ring: r, Self: count / 2}
		m := newMajority(kv.NewClock(nil))
		if at := m.turn(s); len(at) != count-1 {
			t.Errorf("of %d members, %d are asked at first", count, len(at))
		}
		asked := map[string]bool{}
		for range (count + askedAtOnce - 1) / askedAtOnce {
			now := m.turn(s)
			if len(now) > askedAtOnce+1 {
				t.Errorf("of %d members, %d are asked at once", count, len(now))
			}
			for _, other := range now {
				asked[other.Name] = true
			}
		}
		if len(asked) != count-1 || asked[r.Members()[s.Self].Name] {
			t.Errorf("of %d members, %d were asked in all", count, len(asked))
		}
	}
}

// Time that leaps ahead is believed once that has lasted; time that goes back, at
// once.
func TestLeapsHaveToLast(t *testing.T) {
	t.Parallel()
	begun := time.Now()
	s := steady{time: 0, at: begun}
	lasts := leapAge.Milliseconds()
	for _, step := range []struct{ at, shown, want int64 }{
		{second, second, second},
		{2 * second, 2*second + 500, 2*second + 500},
		{3 * second, 3*second + hour, 3*second + 500}, // it leaps
		{20 * second, 20*second + hour, 20*second + 500},
		{21 * second, 21 * second, 21 * second}, // and was wrong
		{22 * second, 22*second + hour, 22 * second},
		{22*second + lasts - 1, 22*second + lasts - 1 + hour, 22*second + lasts - 1},
		{22*second + lasts, 22*second + lasts + hour, 22*second + lasts + hour}, // and was right
		{23*second + lasts, 23*second + lasts + 2*hour, 23*second + lasts + hour},
		{24*second + lasts, 24*second + lasts - hour, 24*second + lasts - hour},
	} {
		if got := s.follow(step.shown, begun.Add(time.Duration(step.at)*time.Millisecond)); got != step.want {
			t.Errorf("after %d ms a clock that shows %d is followed to %d, want %d", step.at, step.shown, got, step.want)
		}
	}
}

// Each write with a time to live asks for it, so it costs nothing once the others were asked.
func TestAwaitAllocatesNothing(t *testing.T) {
	c, err := New(t.Context(), "n1", kv.NewClock(nil), nil)
	if err != nil {
		t.Fatal(err)
	}
	close(c.majority.asked)
	if n := testing.AllocsPerRun(100, c.Await); n != 0 {
		t.Errorf("Await allocates %v times", n)
	}
}

// What a majority shows is a range, and goes on while nobody is asked.
func TestOffset(t *testing.T) {
	t.Parallel()
	asked := time.Now()
	o := &others{low: 10 * second, high: 10*second + 3, at: asked}
	for own, want := range map[int64]int64{11*second - 20: -20, 11 * second: 0, 11*second + 3: 0, 11*second + 10: 7, hour: hour - 11*second - 3} {
		if got := o.offset(own, asked.Add(time.Second)); got != want {
			t.Errorf("a clock that shows %d is ahead by %d, want %d", own, got, want)
		}
	}
	if got := (*others)(nil).offset(hour, asked); got != 0 {
		t.Errorf("a clock that nobody contradicts is ahead by %d", got)
	}
}

func TestFewAreAskedWhileClocksAgree(t *testing.T) {
	t.Parallel()
	s := &topology.State{Ring: ringtest.New(t, 1, 1, 2, 3, 4, 5, 6, 7), Self: 6}
	const hour = 3600_000
	for _, tt := range []struct {
		ahead []int64 // of this node's clock, in milliseconds
		asked int
	}{
		{[]int64{0, 0, 0, 0}, askedInAgreement + 1},
		{[]int64{0, 0, 0}, 6},
		{[]int64{0, 0, 0, 0, hour}, 6},
		{[]int64{0, 0, 0, 0, -hour}, 6},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMajority(kv.NewClock(nil))
			m.turn(s)
			var readings []reading
			for _, ahead := range tt.ahead {
				readings = append(readings, reading{ms: m.own.Now() + ahead, asked: time.Now(), answered: time.Now()})
			}
			m.update(slices.Values(readings), 7)
			if got := len(m.turn(s)); got != tt.asked {
				t.Errorf("after %v, %d are asked, want %d", tt.ahead, got, tt.asked)
			}
		})
	}
}
