package replica

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// ahead returns a version that is ahead of the wall clock by lead.
func ahead(lead time.Duration) kv.Version {
	return kv.Version{Time: kv.Reading(time.Now().Add(lead).UnixMilli()), Node: 2}
}

// scanCounter is a store without a change index, which counts its scans.
type scanCounter struct {
	kv.Store
	scans int
}

func (s *scanCounter) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	s.scans++
	return s.Store.(kv.Scanner).Scan(ctx, partition, from, visit)
}

// flushAfterRestart restarts the replica and prepares a flush. It returns the reported clock and the number of scans.
func (f *fixture) flushAfterRestart() (clock uint64, scans int) {
	f.restart()
	store := &scanCounter{Store: f.store}
	f.store = store
	answer, err := f.PrepareFlush(f.t.Context(), FlushRequest{ID: 1, Ring: newRing})
	must(f.t, err)
	return answer.Clock, store.scans
}

func TestFlushAfterARestartScansNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ lead, downtime time.Duration }{
		"an ordinary version":           {0, 0},
		"a version of a restarted peer": {4 * time.Second, 0},
		"a version that is now past":    {time.Hour, 2 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withReplica(t, func(t *testing.T, f *fixture) {
				version := ahead(test.lead)
				must(t, f.write(newRing, kv.Apply, version).Err)
				time.Sleep(test.downtime) // The clock is fake.
				clock, scans := f.flushAfterRestart()
				if scans != 0 {
					t.Errorf("the flush made %d scans", scans)
				}
				if max(clock, ahead(0).Time) < version.Time {
					t.Errorf("the flush would miss %v: the reported clock is %d", version, clock)
				}
			})
		})
	}
}

func TestFutureVersionIsKnownAtOnceAfterARestart(t *testing.T) {
	t.Parallel()
	for name, store := range map[string]func(*fixture, kv.Version) error{
		"write": func(f *fixture, v kv.Version) error { return f.write(newRing, kv.Apply, v).Err },
		"repair": func(f *fixture, v kv.Version) error {
			_, err := f.Local(false).Apply(f.t.Context(), []kv.Entry{{Key: []byte(testKey), Version: v}})
			return err
		},
		"rebalance": func(f *fixture, v kv.Version) error {
			_, err := f.Local(true).Apply(f.t.Context(), []kv.Entry{{Key: []byte(testKey), Version: v}})
			return err
		},
		"salvage": func(f *fixture, v kv.Version) error {
			return f.storeSalvaged(f.t.Context(), []kv.Entry{{Key: []byte(testKey), Version: v}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withReplica(t, func(t *testing.T, f *fixture) {
				version := ahead(time.Hour)
				must(t, store(f, version))
				f.restart()
				if !f.HoldsFutureVersions() {
					t.Error("the replica has forgotten the version")
				}
				if clock, _ := f.flushAfterRestart(); clock < version.Time {
					t.Errorf("the flush would miss %v: the reported clock is %d", version, clock)
				}
			})
		})
	}
}

// Release 0.14.0 saves its bound like this. No sample has one, because that needs a clock that is ahead.
func TestFutureBoundOfEarlierReleaseIsLoaded(t *testing.T) {
	t.Parallel()
	meta := &flakyMeta{saved: map[string][]byte{"future": []byte("117856665600000000")}}
	bound, err := loadFutureBound(t.Context(), &Config{Meta: meta})
	must(t, err)
	if bound.inherited != 117856665600000000 {
		t.Errorf("the bound is %d", bound.inherited)
	}
}

func TestFullDiskRefusesOnlyFutureVersions(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		followed := ahead(4 * time.Second)
		f.flushes.hlc.Observe(followed.Time)
		ops := []kv.Op{
			{Verb: kv.Apply, Entry: kv.Entry{Key: []byte("ordinary"), Version: ahead(0), Deleted: true}},
			{Verb: kv.Apply, Entry: kv.Entry{Key: []byte("future"), Version: ahead(time.Hour)}},
			{Verb: kv.Apply, Entry: kv.Entry{Key: []byte("followed"), Version: followed, Deleted: true}},
		}
		results := make([]kv.Result, len(ops))
		f.disk.beforeSave = func() error { return kv.ErrFull }
		f.Apply(t.Context(), newRing, ops, results)
		for i, want := range []error{nil, kv.ErrFull, nil} {
			_, err := f.disk.Get(t.Context(), ops[i].Key, nil)
			stored := err == nil
			if !errors.Is(results[i].Err, want) || stored != (want == nil) {
				t.Errorf("%s: got %v, want %v; stored: %t", ops[i].Key, results[i].Err, want, stored)
			}
		}

		f.disk.beforeSave = nil
		f.Apply(t.Context(), newRing, ops[1:2], results[1:2])
		must(t, results[1].Err)
		f.restart()
		if !f.HoldsFutureVersions() {
			t.Error("the second attempt did not save the bound")
		}
	})
}

func TestFutureBoundIsSavedRarely(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		saves := 0
		f.disk.beforeSave = func() error {
			saves++
			return nil
		}
		for want, lead := range []time.Duration{0, time.Hour} {
			for i := range 50 {
				must(t, f.write(newRing, kv.Apply, ahead(lead+time.Duration(i)*time.Millisecond)).Err)
			}
			if saves != want {
				t.Errorf("versions %v ahead: %d saves, want %d", lead, saves, want)
			}
		}
	})
}
