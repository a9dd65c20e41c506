package admission

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
)

// at returns the version of a write in a Unix millisecond.
func at(ms int64) kv.Version { return kv.Version{Time: kv.Reading(ms), Node: 5} }

// input has the arguments of Admit.
type input struct {
	entry   kv.Entry
	held    Held
	bounds  Bounds
	purpose Purpose
}

func (in input) admit() Outcome { return Admit(&in.entry, in.held, &in.bounds, in.purpose) }

// smallBounds returns all combinations of bounds around an entry of millisecond 2.
func smallBounds() []Bounds {
	var all []Bounds
	times := []uint64{0, kv.Reading(2), kv.Reading(3), kv.Reading(4)}
	for _, promise := range []kv.Version{{}, at(2), at(3)} {
		for _, flush := range times[:3] {
			for _, floor := range times[:3] {
				for i, threshold := range times {
					b := Bounds{Promise: promise, Flush: flush, Floor: floor, Threshold: threshold}
					for _, b.Mark = range times[:i+1] {
						all = append(all, b)
					}
				}
			}
		}
	}
	return all
}

// smallInputs yields each kind of entry with every held state, bound and purpose.
func smallInputs(yield func(input) bool) {
	entries := []kv.Entry{
		{Version: at(2)},
		{Version: at(2), Deleted: true},
		{Version: at(2), Expires: 4},
		{Version: kv.Version{Time: kv.Reading(2)}, Deleted: true}, // It is the tombstone of a flush.
	}
	helds := []Held{{State: Unreadable}, {State: Absent}, {Cleared, kv.Version{Time: kv.Reading(1)}}}
	for ms := int64(1); ms <= 3; ms++ {
		helds = append(helds, Held{Live, at(ms)}, Held{Dead, at(ms)}, Held{Absent, evict.Floor(kv.Reading(ms), evict.AllKeys)})
	}
	for _, bounds := range smallBounds() {
		for _, entry := range entries {
			for _, held := range helds {
				for purpose := range Recovered << 1 {
					if !yield(input{entry, held, bounds, purpose}) {
						return
					}
				}
			}
		}
	}
}

// The specification judges an entry by each bound alone. The first objection counts.
var specification = []func(input) Outcome{byPromise, byFlush, byThreshold, byFloor}

func byPromise(in input) Outcome {
	if in.bounds.Promise.Compare(in.entry.Version) > 0 {
		return Promised
	}
	return Admitted
}

func byFlush(in input) Outcome {
	if v := in.entry.Version; v.Time < in.bounds.Flush || v.Time == in.bounds.Flush && !v.Written() {
		return Flushed
	}
	return Admitted
}

func byThreshold(in input) Outcome {
	e := in.entry
	if e.Version.Time >= in.bounds.Threshold || in.purpose&(Transfer|Recovered) != 0 {
		return Admitted
	}
	collectableAt := func(time uint64) bool {
		expired := e.Expires != 0 && kv.Reading(e.Expires) <= time
		return in.purpose&Write == 0 && e.Version.Time < time && (e.Deleted || expired)
	}
	if collectableAt(in.bounds.Mark) && in.held.State != Live && in.held.State != Dead {
		return unlessHarmless(in, Collected)
	}
	return unlessHarmless(in, BelowThreshold)
}

func byFloor(in input) Outcome {
	if in.entry.Version.Time >= in.bounds.Floor || in.purpose&(Chosen|Recovered) != 0 {
		return Admitted
	}
	return unlessHarmless(in, BelowFloor)
}

// unlessHarmless drops an objection to an entry that cannot change the store.
func unlessHarmless(in input, objection Outcome) Outcome {
	if in.held.State == Unreadable {
		return Failed
	}
	if in.entry.Version.Compare(in.held.Version) <= 0 {
		return Admitted
	}
	return objection
}

func TestAdmitMeetsItsSpecificationOnAllSmallInputs(t *testing.T) {
	t.Parallel()
	seen := map[Outcome]bool{}
	for in := range smallInputs {
		want := Admitted
		for _, judge := range specification {
			if want == Admitted {
				want = judge(in)
			}
		}
		if got := in.admit(); got != want {
			t.Fatalf("%+v: got %q, want %q", in, got, want)
		}
		seen[want] = true
	}
	for _, o := range []Outcome{Failed, Admitted, Flushed, Collected, Promised, BelowThreshold, BelowFloor} {
		if !seen[o] {
			t.Errorf("no input has the outcome %q", o)
		}
	}
}

func TestAdmitAsksForAReadOnlyIfItMatters(t *testing.T) {
	t.Parallel()
	for in := range smallInputs {
		with := func(held Held) Outcome { return Admit(&in.entry, held, &in.bounds, in.purpose) }
		unread := with(Held{})
		if unread != NeedsRead && unread != in.admit() {
			t.Fatalf("%+v: got %q without a read, and %q with it", in, unread, in.admit())
		}
		if unread == NeedsRead && with(Held{State: Absent}) == with(Held{Live, at(3)}) {
			t.Fatalf("%+v: the read changes nothing", in)
		}
	}
}
