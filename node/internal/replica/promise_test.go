package replica

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// at returns a version of some time.
func at(time uint64) kv.Version { return kv.Version{Time: time, Node: 1} }

// promisedIn returns the promises of a store, which a process has begun with.
func promisedIn(t *testing.T, meta kv.Metadata) *Promises {
	t.Helper()
	p, err := loadPromises(t.Context(), meta, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPromiseRefusesWhatIsOlder(t *testing.T) {
	t.Parallel()
	p, key := promisedIn(t, nil), []byte("k")
	p.give(key, at(5), terms{single: true})
	for time, refused := range map[uint64]bool{4: true, 5: false, 6: false} {
		if got := p.refuse(key, at(time)); got != refused {
			t.Errorf("version %d is refused: %t", time, got)
		}
	}
	if p.refuse([]byte("other"), at(1)) {
		t.Error("another key is refused")
	}
	p.dropFulfilled([]kv.Entry{{Key: key}}, []kv.Applied{{Held: at(4)}})
	if !p.refuse(key, at(4)) {
		t.Error("a promise is over before anything as new is held")
	}
	p.dropFulfilled([]kv.Entry{{Key: key}}, []kv.Applied{{Held: at(5)}})
	if p.refuse(key, at(4)) {
		t.Error("a promise that was kept still refuses")
	}
}

// What was promised to another writer, which may have applied something under
// it, outlives a promise on top of it that is taken back.
func TestWithdrawnPromiseUncoversTheOneBelow(t *testing.T) {
	t.Parallel()
	p, key := promisedIn(t, nil), []byte("k")
	p.give(key, at(5), terms{single: true})
	p.give(key, at(9), terms{single: true})
	p.give(key, at(9), terms{single: true}) // again, for its answer was left for later
	p.Withdraw(key, at(5))                  // not the last
	if !p.refuse(key, at(8)) {
		t.Error("the last promise went with another's")
	}
	p.Withdraw(key, at(9))
	if p.refuse(key, at(5)) || !p.refuse(key, at(4)) {
		t.Errorf("%v is promised, want what was before", p.of(key))
	}
	p.Withdraw(key, at(5))
	if !p.refuse(key, at(4)) {
		t.Error("it cannot be told any more whose this was, and it is gone")
	}
	alone := []byte("alone")
	p.give(alone, at(3), terms{single: true})
	p.Withdraw(alone, at(3))
	if p.refuse(alone, at(1)) {
		t.Error("a promise that was taken back refuses")
	}
}

// A promise outlives its process, and can then only be kept.
func TestPromiseOutlivesItsProcess(t *testing.T) {
	t.Parallel()
	store, err := memorykv.New(memorykv.Options{Partitions: testPartitions})
	if err != nil {
		t.Fatal(err)
	}
	key := []byte("k")
	p := promisedIn(t, store)
	p.give(key, at(5), terms{single: true})
	if err := p.save(t.Context(), 0, true); err != nil {
		t.Fatal(err)
	}
	later := promisedIn(t, store)
	later.Withdraw(key, at(5))
	if !later.refuse(key, at(4)) {
		t.Error("a later process takes what was promised not to be taken")
	}
	if got := later.Overdue(time.Now().Add(time.Second)); len(got) != 1 || string(got[0]) != "k" {
		t.Errorf("overdue: %q", got)
	}
}

// Two replicas that fail to settle a promise renew each other's.
func TestPromiseStaysOverdueWhenAnotherAttemptRenewsIt(t *testing.T) {
	t.Parallel()
	p, key := promisedIn(t, nil), []byte("k")
	longAgo := time.Now().Add(-time.Hour)
	p.give(key, at(5), terms{single: true})
	p.MarkOverdue(key)
	p.give(key, at(6), terms{single: true})
	if overdue := p.Overdue(longAgo); len(overdue) != 1 {
		t.Errorf("%d promises are overdue after the mark", len(overdue))
	}
	if overdue := p.Overdue(longAgo); len(overdue) != 0 {
		t.Errorf("%d promises are overdue without a new mark", len(overdue))
	}
}
