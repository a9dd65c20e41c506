package kv_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// filled returns a store with n entries in 4 partitions, and the number of entries in each partition.
func filled(t *testing.T, n int) (store *memorykv.Store, counts [4]int) {
	t.Helper()
	store, err := memorykv.New(memorykv.Options{Partitions: len(counts)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	entries := make([]kv.Entry, n)
	for i := range entries {
		entries[i] = kv.Entry{Key: fmt.Append(nil, i), Version: kv.Version{Time: uint64(i)}, Deleted: i%3 == 0}
		counts[kv.Partition(entries[i].Key, len(counts))]++
	}
	if err := store.Apply(t.Context(), entries, nil); err != nil {
		t.Fatal(err)
	}
	return store, counts
}

func TestEmptyClearsOnlyTheGivenPartitions(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name       string
		partitions []int
	}{
		{"none", nil}, {"one", []int{2}}, {"some", []int{3, 0}}, {"one twice", []int{1, 1}}, {"all", []int{0, 1, 2, 3}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			store, counts := filled(t, 6000) // Each partition needs more than one purge batch.
			if err := kv.Empty(t.Context(), store, test.partitions); err != nil {
				t.Fatal(err)
			}
			for _, p := range test.partitions {
				counts[p] = 0
			}
			for p, want := range counts {
				got := 0
				err := store.Scan(t.Context(), p, nil, func(*kv.Entry) bool { got++; return true })
				if err != nil || got != want {
					t.Errorf("partition %d has %d entries, %v, want %d", p, got, err, want)
				}
			}
		})
	}
}

// writing overwrites a key at the start of each of the next `times` calls of Purge.
type writing struct {
	*memorykv.Store
	mu    sync.Mutex // guards times
	times int
}

func (s *writing) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	s.mu.Lock()
	s.times--
	again := s.times >= 0
	s.mu.Unlock()
	if again {
		e := kv.Entry{Key: refs[0].Key, Version: kv.Version{Time: refs[0].Version.Time + 1}}
		if err := s.Apply(ctx, []kv.Entry{e}, nil); err != nil {
			return err
		}
	}
	return s.Store.Purge(ctx, refs, purged)
}

func TestEmptyAllRemovesEntriesOverwrittenDuringThePurge(t *testing.T) {
	t.Parallel()
	m, _ := filled(t, 10)
	if err := kv.EmptyAll(t.Context(), &writing{Store: m, times: 20}, 4); err != nil {
		t.Fatal(err)
	}
	if st := m.Stats(0); st.Entries != 0 {
		t.Errorf("Stats after EmptyAll = %+v; want no entries", st)
	}
}

// failing is a store that cannot purge.
type failing struct {
	*memorykv.Store
	err error
}

func (s failing) Purge(context.Context, []kv.Ref, []bool) error { return s.err }

// forgetful is a store that cannot scan. It records whether Truncate was called.
type forgetful struct {
	kv.Store
	forgot bool
}

func (s *forgetful) Truncate(context.Context) error {
	s.forgot = true
	return nil
}

func TestEmptyReportsErrorsAndKeepsTheEntries(t *testing.T) {
	t.Parallel()
	m, _ := filled(t, 3000)
	type bare struct{ kv.Store }
	for _, err := range []error{kv.Empty(t.Context(), bare{m}, []int{0}), kv.EmptyAll(t.Context(), bare{m}, 4)} {
		if !errors.Is(err, kv.ErrNoScan) {
			t.Errorf("Empty or EmptyAll of a store that cannot scan = %v; want ErrNoScan", err)
		}
	}
	if err := kv.EmptyAll(t.Context(), failing{m, kv.ErrUnavailable}, 4); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("EmptyAll of a store that cannot purge = %v; want ErrUnavailable", err)
	}
	if err := kv.Empty(t.Context(), m, []int{4}); err == nil {
		t.Error("Empty of a partition that does not exist succeeded; want an error")
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := kv.EmptyAll(cancelled, m, 4); !errors.Is(err, context.Canceled) {
		t.Errorf("EmptyAll with a cancelled context = %v; want context.Canceled", err)
	}
	if st := m.Stats(0); st.Entries != 3000 {
		t.Errorf("Stats after the failed calls = %+v; want all 3000 entries", st)
	}
}

func TestEmptyAllTruncatesAStoreThatCannotScan(t *testing.T) {
	t.Parallel()
	m, _ := filled(t, 10)
	store := &forgetful{Store: m}
	if err := kv.EmptyAll(t.Context(), store, 4); err != nil || !store.forgot {
		t.Errorf("EmptyAll = %v, truncated = %v; want nil, true", err, store.forgot)
	}
	if err := kv.Empty(t.Context(), store, []int{0, 1, 2, 3}); !errors.Is(err, kv.ErrNoScan) {
		t.Errorf("Empty of a store that cannot scan = %v; want ErrNoScan", err)
	}
}
