package clock

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// These rules keep a temporarily wrong clock from expiring entries early:
//
//  1. Every second, a node polls the other members' clocks. It polls up to askedAtOnce of them in rotation, and
//     extrapolates the earlier readings of the rest. While a majority has answered and all clocks agree, it
//     polls only askedInAgreement.
//  2. It uses its own clock to decide whether an entry has expired. If a majority of the members disagrees with
//     that clock, it uses their time instead.
//  3. Irreversible steps, namely removing a value or a tombstone, wait until a majority of the clocks has
//     passed the due time, or all reachable clocks if those are fewer. These clocks may all be wrong, and a
//     node may be alone, so a forward jump is trusted only after it has lasted for leapAge.
//  4. If a value is removed early anyway, a replica that still has it restores it; see kv.Entry.Supersedes and
//     the digests of package antientropy.

const (
	clockEvery = time.Second
	// askedAtOnce is how many members are asked each second, at most.
	askedAtOnce = 16
	// askedInAgreement replaces askedAtOnce while all clocks agree.
	askedInAgreement = 2
	// A forward jump of more than minLeap is trusted only after it has lasted for leapAge.
	minLeap = time.Second
	leapAge = 10 * time.Minute
)

// majority checks this node's clock against the other members' clocks. Only the polling goroutine updates it.
// Other goroutines may read the atomic fields.
type majority struct {
	own      *kv.Clock
	others   atomic.Pointer[others] // nil if too few members have answered to overrule this node
	passed   atomic.Int64           // the time that has certainly passed, in Unix milliseconds
	asked    chan struct{}          // closed after the first poll
	steady   steady
	met      bool               // whether a majority has answered since this process started
	agreed   bool               // a majority has answered, and each answer agrees with this node's clock
	readings map[uint64]reading // the latest reading of each member, by storage ID
	// offsets holds how far the clocks in readings were from this node's, and skews their summary.
	offsets map[uint64]health.ClockOffset
	skews   atomic.Pointer[skews]
	next    int // index of the next ring member to poll
}

// reading is another member's clock value, in Unix milliseconds. It was taken at some time between asked and
// answered.
type reading struct {
	ms              int64
	asked, answered time.Time
}

// others bounds the other members' clocks at one moment. A majority of all members read at least low, and a
// majority read at most high, both in Unix milliseconds.
type others struct {
	low, high int64
	at        time.Time
}

// newMajority returns a majority without any readings. Jumps are measured from the previous process's last
// timestamp, or from the current time if there was no previous process.
func newMajority(own *kv.Clock) *majority {
	m := &majority{own: own, asked: make(chan struct{}), steady: steady{at: time.Now(), time: own.Now()}}
	m.offsets = map[uint64]health.ClockOffset{}
	m.skews.Store(&skews{})
	if last := own.Last(); last > 0 {
		m.steady.time = kv.Version{Time: last}.Wall().UnixMilli()
	}
	return m
}

// Now returns the time to use for expiry checks, in Unix milliseconds. That is this node's wall clock, unless
// it differs from a majority of the members' clocks by more than kv.MaxAhead. Then it is their time.
func (c *Clock) Now() int64 { return c.majority.now() }

// Passed returns a time, in Unix milliseconds, that a majority of the members' clocks have reached, or all
// reachable clocks if those are fewer. Values that have expired by then may be removed permanently.
func (c *Clock) Passed() int64 { return c.majority.passed.Load() }

// Await blocks until the other members' clocks have been polled once, for at most a second. Call it before
// computing an expiry time, because until then this node's clock is unchecked.
func (c *Clock) Await() {
	select {
	case <-c.majority.asked: // This is the usual case, and needs no timer.
		return
	default:
	}
	select {
	case <-c.majority.asked:
	case <-time.After(clockEvery):
	}
}

// question returns a node's wall clock in Unix milliseconds.
const question peer.Question[struct{}, int64] = "clock"

// Register makes a server tell other nodes the time.
func (c *Clock) Register(answers peer.Answers) {
	question.Register(answers, func(context.Context, struct{}) (int64, error) { return c.stamps.Now(), nil })
}

func (m *majority) now() int64 { return m.others.Load().correct(m.own.Now(), time.Now()) }

// Offset returns how far this node's clock is ahead of the majority's time. It is negative if the clock is
// behind, and 0 if too few members have answered.
func (c *Clock) Offset() time.Duration {
	off := c.majority.others.Load().offset(c.stamps.Now(), time.Now())
	return time.Duration(off) * time.Millisecond
}

// offset returns how many milliseconds the local reading own, taken at the given moment, lies outside the
// majority's range. It is positive above the range and negative below it.
func (o *others) offset(own int64, at time.Time) int64 {
	if o == nil {
		return 0
	}
	since := at.Sub(o.at).Milliseconds()
	return max(0, own-o.high-since) + min(0, own-o.low-since)
}

// correct returns the local reading own, or the majority's time if the two differ by more than kv.MaxAhead.
func (o *others) correct(own int64, at time.Time) int64 {
	tolerance := kv.MaxAhead.Milliseconds()
	if off := o.offset(own, at); off < -tolerance || off > tolerance {
		return own - off
	}
	return own
}

// update recomputes the majority's time, and the time that has certainly passed, from the other members'
// readings.
func (m *majority) update(readings iter.Seq[reading], members int) {
	own := m.own.Now()
	at := time.Now()
	need := quorum.Majority(members)
	var least, most []int64 // lower and upper bounds on each member's current time
	for r := range readings {
		least = append(least, r.ms+at.Sub(r.answered).Milliseconds())
		most = append(most, r.ms+at.Sub(r.asked).Milliseconds())
	}
	slices.Sort(least)
	slices.Sort(most)
	var o *others
	if n := len(least); n >= need {
		o = &others{low: least[n-need], high: most[need-1], at: at}
	}
	m.others.Store(o)
	tolerance := kv.MaxAhead.Milliseconds()
	m.agreed = o != nil && least[len(least)-1] <= own+tolerance && most[0] >= own-tolerance
	all := append(least, own)
	slices.Sort(all)
	ms := all[max(len(all)-need, 0)]
	if o != nil && !m.met { // The gap since the previous process is downtime, not a clock jump.
		m.met = true
		m.steady = steady{time: ms, at: at}
	}
	m.passed.Store(m.steady.follow(ms, at))
}

// steady tracks a clock, but ignores a forward jump until it has lasted for leapAge.
type steady struct {
	time  int64     // the last result of follow, in Unix milliseconds
	at    time.Time // when that result was computed
	leapt time.Time // when the pending jump was first seen, or zero if there is none
}

// follow takes the clock's reading ms at the given moment, and returns the time without any pending jump.
func (s *steady) follow(ms int64, at time.Time) int64 {
	expected := s.time + at.Sub(s.at).Milliseconds()
	switch {
	case ms <= expected+minLeap.Milliseconds(), !s.leapt.IsZero() && at.Sub(s.leapt) >= leapAge:
		s.leapt = time.Time{}
		expected = ms
	case s.leapt.IsZero():
		s.leapt = at
	}
	s.time = expected
	s.at = at
	return expected
}

// run waits until the ring is confirmed, and then polls the other members' clocks until ctx is done.
func (m *majority) run(ctx context.Context, self string, ring *topology.Keeper, peers *peer.Directory, logger hclog.Logger) error {
	if _, err := ring.Wait(ctx, func(s *topology.State) bool { return s.Confirmed }); err != nil {
		return nil // ctx has ended
	}
	poll := func(ctx context.Context) error { return m.ask(ctx, self, ring.State(), peers) }
	_ = poll(ctx) // The next poll reports any skew.
	close(m.asked)
	spec := task.Spec{
		Name: "comparing clocks", Impact: task.HasOwnRule,
		Warning: "clock skew: replicas reject writes from nodes whose clocks are ahead of theirs",
	}
	task.New(ctx, logger, spec).Run(task.Schedule{Every: clockEvery, NoBackoff: true}, poll)
	return nil
}

// ask polls the next members' clocks, and returns the same error as [Clock.Skew].
func (m *majority) ask(ctx context.Context, self string, s *topology.State, peers *peer.Directory) error {
	type answer struct {
		reading reading
		offset  health.ClockOffset
	}
	opts := ask.Options[*ring.Member]{Timeout: clockEvery}
	replies := ask.All(ctx, m.turn(s), opts, func(ctx context.Context, other *ring.Member) (answer, error) {
		client, err := peers.To(other)
		if err != nil {
			return answer{}, err
		}
		r, offset, err := read(ctx, m.own, client)
		return answer{r, offset}, err
	})
	for _, r := range replies {
		if r.Err != nil {
			delete(m.readings, r.Member.Storage)
			continue
		}
		m.readings[r.Member.Storage] = r.Answer.reading
		m.offsets[r.Member.Storage] = r.Answer.offset
	}
	m.update(maps.Values(m.readings), len(s.Ring.Members()))
	maps.DeleteFunc(m.offsets, func(storage uint64, _ health.ClockOffset) bool {
		_, current := m.readings[storage]
		return !current
	})
	known := summarize(self, s.Ring, m.offsets)
	m.skews.Store(known)
	return known.err
}

// turn returns the next members to poll. The first call returns all other members, so that a majority can
// answer. It also discards the readings of former members.
func (m *majority) turn(s *topology.State) []*ring.Member {
	members := s.Ring.Members()
	count := min(len(members), askedAtOnce+1) // The count may include this node, which is skipped.
	if m.agreed {
		count = min(count, askedInAgreement+1)
	}
	if m.readings == nil {
		m.readings = map[uint64]reading{}
		count = len(members)
	}
	maps.DeleteFunc(m.readings, func(storage uint64, _ reading) bool { return s.Ring.IndexOf(storage) < 0 })
	var out []*ring.Member
	for range count {
		m.next %= len(members)
		if m.next != s.Self {
			out = append(out, &members[m.next])
		}
		m.next++
	}
	return out
}
