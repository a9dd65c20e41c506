package kvtest

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// testStatsToTheSecond checks that Stats counts an entry as live until it expires, with a tolerance of one second.
func (s *suite) testStatsToTheSecond(t *testing.T) {
	store := s.opened(t)
	counter := store.(kv.Counter)
	const expires = start + 1500
	e := write(key(1), 1)
	e.Expires = expires
	late := write(key(2), 2)
	early := write(key(3), 3)
	late.Expires = math.MaxInt64
	early.Expires = 1
	apply(t, store, e, late, early)
	for now, want := range map[int64]int64{start: 2, expires - 1000: 2, expires + 1000: 1, expires + 1e9: 1} {
		if got := counter.Stats(now).Keys; got != want {
			t.Errorf("%d ms after its expiry, %d keys are live, want %d", now-expires, got, want)
		}
	}
}

// testExpireGoesOn checks that Expire resumes where it stopped. Repeated calls with a small budget must find
// all expired entries, even if they are mixed with live ones.
func (s *suite) testExpireGoesOn(t *testing.T) {
	const size, budget = 500, 7
	store := s.opened(t)
	var entries, want []kv.Entry
	expired := 0
	for i := range size {
		e := write(key(i), i)
		switch i % 10 {
		case 0:
		case 1:
			e.Expires = start + 1
		default:
			e.Expires = start
			expired++
		}
		entries = append(entries, e)
		if e.Expires == start {
			e = tombstone(&e)
		}
		want = append(want, e)
	}
	applyAll(t, store, entries)
	for range 2 * (size/budget + 1) { // enough for a full pass from any starting point
		n, err := store.(kv.Expirer).Expire(context.Background(), start, budget)
		if err != nil || n > budget {
			t.Fatalf("Expire with a budget of %d = %d, %v", budget, n, err)
		}
		expired -= n
	}
	if expired != 0 {
		t.Errorf("%d expired entries were not said to become tombstones", expired)
	}
	expectEach(t, store, want)
}

// testExpireDuringWrites checks that Expire never overwrites a concurrent newer write with a tombstone.
func (s *suite) testExpireDuringWrites(t *testing.T) {
	store := s.opened(t)
	var group sync.WaitGroup
	var sweeps atomic.Int64 // the number of Expire calls that created a tombstone
	done := make(chan struct{})
	group.Go(func() {
		for !pollDone(done) {
			n, err := store.(kv.Expirer).Expire(context.Background(), start, 5)
			if err != nil {
				t.Error(err)
				return
			}
			if n > 0 {
				sweeps.Add(1)
			}
		}
	})
	enough := s.effort(100, 50)
	most := s.effort(100_000, 1000)
	for n := 0; (n < enough || int(sweeps.Load()) < enough/2) && n < most && !t.Failed(); n += 2 {
		if err := replaceExpired(store, n); err != nil {
			t.Error(err)
		}
	}
	close(done)
	group.Wait()
}

// testExpireAmongWriters writes already expired entries while Expire is running. Each must become a
// tombstone, either in that call or in a later one.
func (s *suite) testExpireAmongWriters(t *testing.T) {
	const writers = 4
	store := s.opened(t)
	each := s.effort(400, 50)
	expired := func(i int) kv.Entry {
		e := write(key(i), i)
		e.Expires = start
		return e
	}
	sweep := func(budget int) (swept int) {
		swept, err := store.(kv.Expirer).Expire(context.Background(), start, budget)
		if err != nil {
			t.Error(err)
		}
		return swept
	}
	var group sync.WaitGroup
	var writing atomic.Int64
	writing.Store(writers)
	for w := range writers {
		group.Go(func() {
			defer writing.Add(-1)
			for i := range each {
				if err := store.Apply(context.Background(), []kv.Entry{expired(w*each + i)}, nil); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for writing.Load() > 0 {
		sweep(5)
	}
	group.Wait()
	for sweep(10*writers*each) > 0 && !t.Failed() {
	}
	for i := range writers * each {
		e := expired(i)
		e = tombstone(&e)
		expect(t, store, &e)
	}
}

// replaceExpired writes expired entries with version at(n), overwrites each with a live entry, and checks
// that the live entries are stored.
func replaceExpired(store kv.Store, n int) error {
	expired := make([]kv.Entry, 20)
	for i := range expired {
		expired[i] = write(key(i), n)
		expired[i].Expires = start
	}
	if err := store.Apply(context.Background(), expired, nil); err != nil {
		return err
	}
	for i := range expired {
		live := write(key(i), n+1)
		if err := store.Apply(context.Background(), []kv.Entry{live}, nil); err != nil {
			return err
		}
	}
	for i := range expired {
		e, err := store.Get(context.Background(), key(i), nil)
		if err != nil {
			return err
		}
		if e.Version != at(n+1) || !written(&e) {
			return fmt.Errorf("after its write %d, got %s", n+1, describe(&e))
		}
	}
	return nil
}
