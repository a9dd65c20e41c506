package clock

import (
	"context"
	"encoding/json"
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

// A clock may be wrong for a while, and must not end what others keep:
//
//  1. Every second, a node asks the other members what their clocks show. Where there are more
//     than askedAtOnce of them, it asks so many in turn: what the others have said goes on.
//     While a majority has answered and all clocks agree, it asks only askedInAgreement.
//  2. It judges whether an entry has expired by its own clock, unless a majority of
//     the members contradicts that: then by theirs.
//  3. What cannot be taken back, that a value goes or a tombstone, waits until a
//     majority of the clocks has passed its time; where fewer can be asked, all of
//     those. They may be wrong together, and a node may be alone: so where the time
//     leaps ahead, that has to last first.
//  4. Where a value went too early all the same, a replica that has it gives it back:
//     see kv.Entry.Supersedes, and the digests of package antientropy.

const (
	clockEvery = time.Second
	// askedAtOnce is how many members are asked each second, at most.
	askedAtOnce = 16
	// askedInAgreement is the same while no clock is in doubt.
	askedInAgreement = 2
	// A leap is believed once it has lasted for leapAge. Less than minLeap is none.
	minLeap = time.Second
	leapAge = 10 * time.Minute
)

// majority judges this node's clock by those of the other members. It is safe for concurrent
// use, but for hear, which one goroutine calls.
type majority struct {
	own    *kv.Clock
	others atomic.Pointer[others] // nil: too few have answered to contradict
	passed atomic.Int64           // up to which Unix millisecond all is over for good
	asked  chan struct{}          // closed once the others were asked
	steady steady
	met    bool               // a majority has answered once, which says how much time has passed since the last process
	agreed bool               // a majority has answered, and each answer agrees with this node's clock
	said   map[uint64]reading // the last answers, by storage identity
	// offsets holds how far the clocks in said were from this node's, and skews their summary.
	offsets map[uint64]health.ClockOffset
	skews   atomic.Pointer[skews]
	next    int // who is asked next, by the index in the ring's members
}

// reading is what another member's clock has shown, in Unix milliseconds, at some moment between
// two.
type reading struct {
	ms              int64
	asked, answered time.Time
}

// others is what the other members' clocks showed at a moment: a majority of all
// members had reached low, and a majority had not passed high, in Unix milliseconds.
type others struct {
	low, high int64
	at        time.Time
}

// newMajority begins with what the node's own clock shows. An earlier process, if any, has
// followed that until the last stamp that it gave.
func newMajority(own *kv.Clock) *majority {
	m := &majority{own: own, asked: make(chan struct{}), steady: steady{at: time.Now(), time: own.Now()}}
	m.offsets = map[uint64]health.ClockOffset{}
	m.skews.Store(&skews{})
	if last := own.Last(); last > 0 {
		m.steady.time = kv.Version{Time: last}.Wall().UnixMilli()
	}
	return m
}

// Now returns the time by which an entry has expired or not, in Unix milliseconds.
func (c *Clock) Now() int64 { return c.majority.now() }

// Passed returns up to which time everything is over for good, in Unix milliseconds: what has
// expired by then may lose its value.
func (c *Clock) Passed() int64 { return c.majority.passed.Load() }

// Await returns when the other members were asked for the time, or have had a second for it.
// A time to live would be counted from what this node's clock shows before, however wrong.
func (c *Clock) Await() {
	select {
	case <-c.majority.asked: // as always but at first: a write with a time to live needs no timer
		return
	default:
	}
	select {
	case <-c.majority.asked:
	case <-time.After(clockEvery):
	}
}

// Question asks a node what its clock shows, in Unix milliseconds: see [peer.Client.Ask].
const Question = "clock"

// Answer answers a [Question].
func (c *Clock) Answer(context.Context, json.RawMessage) (any, error) { return c.stamps.Now(), nil }

func (m *majority) now() int64 { return m.others.Load().correct(m.own.Now(), time.Now()) }

// Offset returns how far this node's clock is ahead of what a majority of the others' show,
// below 0 where it is behind; 0 also where too few have answered to say so.
func (c *Clock) Offset() time.Duration {
	off := c.majority.others.Load().offset(c.stamps.Now(), time.Now())
	return time.Duration(off) * time.Millisecond
}

// offset returns by how many milliseconds a clock that shows own at a moment is above what a
// majority shows, or, below 0, beneath it.
func (o *others) offset(own int64, at time.Time) int64 {
	if o == nil {
		return 0
	}
	since := at.Sub(o.at).Milliseconds()
	return max(0, own-o.high-since) + min(0, own-o.low-since)
}

// correct returns what this node's clock shows at a moment, or what it should where
// a majority contradicts it.
func (o *others) correct(own int64, at time.Time) int64 {
	tolerance := kv.MaxAhead.Milliseconds()
	if off := o.offset(own, at); off < -tolerance || off > tolerance {
		return own - off
	}
	return own
}

// hear takes in what other members' clocks have shown.
func (m *majority) hear(said iter.Seq[reading], members int) {
	own, at, need := m.own.Now(), time.Now(), quorum.Majority(members)
	var least, most []int64 // that each shows now
	for r := range said {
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
	if o != nil && !m.met { // no leap, but a restart
		m.met, m.steady = true, steady{time: ms, at: at}
	}
	m.passed.Store(m.steady.follow(ms, at))
}

// steady follows a clock, but not at once where that leaps ahead.
type steady struct {
	time  int64     // what it showed last, in Unix milliseconds
	at    time.Time // when
	leapt time.Time // since when the clock has been ahead of it; zero: it is not
}

// follow returns what it shows at a moment at which the clock shows ms.
func (s *steady) follow(ms int64, at time.Time) int64 {
	expected := s.time + at.Sub(s.at).Milliseconds()
	switch {
	case ms <= expected+minLeap.Milliseconds(), !s.leapt.IsZero() && at.Sub(s.leapt) >= leapAge:
		s.leapt, expected = time.Time{}, ms
	case s.leapt.IsZero():
		s.leapt = at
	}
	s.time, s.at = expected, at
	return expected
}

// run asks the other members for the time until ctx ends, as soon as a majority of them can
// be reached.
func (m *majority) run(ctx context.Context, self string, ring *topology.Keeper, peers *peer.Directory, logger hclog.Logger) error {
	if _, err := ring.Wait(ctx, func(s *topology.State) bool { return s.Confirmed }); err != nil {
		return nil // ctx has ended
	}
	poll := func(ctx context.Context) error { return m.ask(ctx, self, ring.State(), peers) }
	_ = poll(ctx) // the next one says what is wrong
	close(m.asked)
	spec := task.Spec{
		Name: "comparing clocks", Impact: task.HasOwnRule,
		Warning: "clock skew: replicas reject writes from nodes whose clocks are ahead of theirs",
	}
	task.New(ctx, logger, spec).Run(task.Schedule{Every: clockEvery, NoBackoff: true}, poll)
	return nil
}

// ask asks other members for the time. Its error is that of [Clock.Skew].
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
			delete(m.said, r.Member.Storage)
			continue
		}
		m.said[r.Member.Storage] = r.Answer.reading
		m.offsets[r.Member.Storage] = r.Answer.offset
	}
	m.hear(maps.Values(m.said), len(s.Ring.Members()))
	maps.DeleteFunc(m.offsets, func(storage uint64, _ health.ClockOffset) bool {
		_, current := m.said[storage]
		return !current
	})
	known := summarize(self, s.Ring, m.offsets)
	m.skews.Store(known)
	return known.err
}

// turn returns the members that are to be asked now: all others at first, so that a majority can
// answer. It forgets what was said by those who are no members any more.
func (m *majority) turn(s *topology.State) []*ring.Member {
	members := s.Ring.Members()
	count := min(len(members), askedAtOnce+1) // this node may be among them
	if m.agreed {
		count = min(count, askedInAgreement+1)
	}
	if m.said == nil {
		m.said, count = map[uint64]reading{}, len(members)
	}
	maps.DeleteFunc(m.said, func(storage uint64, _ reading) bool { return s.Ring.IndexOf(storage) < 0 })
	var out []*ring.Member
	for range count {
		if m.next %= len(members); m.next != s.Self {
			out = append(out, &members[m.next])
		}
		m.next++
	}
	return out
}
