package memorykv

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestNewRefusesATooSmallLimitAndNamesTheMinimum(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int{1, 100, 1024} {
		_, err := New(Options{Partitions: partitions, MaxBytes: 1})
		if err == nil {
			t.Fatalf("New with %d partitions accepted a limit of one byte; want an error", partitions)
		}
		var least int64
		_, text, _ := strings.Cut(err.Error(), "at least ")
		if _, serr := fmt.Sscan(text, &least); serr != nil {
			t.Fatalf("cannot read the minimum from New's error %q: %v", err, serr)
		}
		if _, err := New(Options{Partitions: partitions, MaxBytes: least - 1}); err == nil {
			t.Errorf("New with %d partitions accepted a limit of %d, below the minimum; want an error", partitions, least-1)
		}
		// At the minimum, the store has space for a small entry under any key.
		m := newMemory(t, Options{Partitions: partitions, MaxBytes: least})
		for i := range partitions {
			put(t, m, kv.Entry{Key: nthKey(i), Value: nthKey(i), Version: kv.Version{Time: 1}})
		}
		st := m.Stats(0)
		if free, total := m.Room(); st.Resident > least || free != least-st.Resident || total != least {
			t.Errorf("%d partitions: Resident = %d, Room = %d free of %d; want resident and free bytes to add up to the limit of %d",
				partitions, st.Resident, free, total, least)
		}
	}
}

// fillTo puts values of this size under new keys until every shard has refused
// some, and returns the keys that were taken.
func fillTo(t *testing.T, m *Store, size int) (taken []int) {
	t.Helper()
	refused := 0
	for i := 0; refused < 20*len(m.shards); i++ {
		err := m.Apply(t.Context(), []kv.Entry{{Key: nthKey(i), Value: make([]byte, size), Version: kv.Version{Time: 1}}}, nil)
		switch {
		case err == nil:
			taken = append(taken, i)
		case errors.Is(err, kv.ErrFull):
			refused++
		default:
			t.Fatal(err)
		}
	}
	return taken
}

// The same keys can reuse the space, and new keys can reuse all but the size of the tombstones. A write may exceed
// the limit, or an existing excess, only by the one slab that compaction moves records to.
func TestFullStoreReusesFreedSpace(t *testing.T) {
	t.Parallel()
	for _, size := range []int{100, 1000, 10_000} {
		for _, how := range []string{"delete", "expire", "new keys", "purge"} {
			t.Run(fmt.Sprintf("%d/%s", size, how), func(t *testing.T) {
				t.Parallel()
				opts := Options{Partitions: 8, MaxBytes: 3 << 20}
				if how == "new keys" {
					opts.Partitions = 1 // Otherwise some shards would get more new keys than they lost.
				}
				m := newMemory(t, opts)
				taken := fillTo(t, m, size)
				gone := take(t, m, taken, how)
				again, most := 0, max(m.Stats(0).Resident, opts.MaxBytes)+slabBytes
				for n, i := range gone {
					e := kv.Entry{Key: nthKey(i), Value: make([]byte, size-n%2), Version: kv.Version{Time: 3}}
					if how == "new keys" {
						e.Key = nthKey(1<<30 + i)
					}
					if err := m.Apply(t.Context(), []kv.Entry{e}, nil); err == nil {
						again++
					} else if !errors.Is(err, kv.ErrFull) {
						t.Fatal(err)
					}
					if st := m.Stats(0); st.Resident > most {
						t.Fatalf("%d bytes are resident, want at most %d", st.Resident, most)
					}
				}
				want := len(gone) * 97 / 100
				if how == "new keys" {
					// Records of mixed sizes leave more room unused at the slabs' ends.
					want = len(gone) * (size - 60) / (size + 60) * 85 / 100
				}
				if again < want {
					t.Errorf("%d values filled the store and %d were removed, then Apply accepted %d; want at least %d",
						len(taken), len(gone), again, want)
				}
				checkMemory(t, m)
			})
		}
	}
}

// take deletes, expires or purges a tenth of the keys, spread over the store, and
// returns those.
func take(t *testing.T, m *Store, keys []int, how string) (gone []int) {
	t.Helper()
	for n := 0; n < len(keys); n += 10 {
		e := kv.Entry{Key: nthKey(keys[n]), Version: kv.Version{Time: 2}, Deleted: true}
		if how == "expire" {
			old, err := m.Get(t.Context(), e.Key, nil)
			if err != nil {
				t.Fatal(err)
			}
			// Eight bytes less of value make up for the expiry.
			e = kv.Entry{Key: e.Key, Value: old.Value[8:], Version: e.Version, Expires: 1000}
		}
		if how == "purge" {
			purgeHeld(t, m, e.Key)
		} else {
			put(t, m, e)
		}
		gone = append(gone, keys[n])
	}
	if n, err := m.Expire(t.Context(), 1000, 1<<30); err != nil || how == "expire" && n != len(gone) {
		t.Fatalf("Expire = %d, %v, want %d", n, err, len(gone))
	}
	return gone
}

// A shard can reuse its own garbage even if that is less than a slab. From other shards it gets whole slabs.
func TestFullStoreReclaimsGarbageFromAnyShard(t *testing.T) {
	t.Parallel()
	const partitions, size, few = 4, 1000, slabSize / 2000
	for _, deleteFrom := range []int{0, 1} {
		t.Run(fmt.Sprint(deleteFrom), func(t *testing.T) {
			t.Parallel()
			m := newMemory(t, Options{Partitions: partitions, MaxBytes: 1 << 20})
			want := few
			if deleteFrom != 0 {
				want = 4 * few // takes whole slabs
			}
			deleted := 0
			for _, i := range fillTo(t, m, size) {
				if deleted < want+few && kv.Partition(nthKey(i), partitions) == deleteFrom {
					put(t, m, kv.Entry{Key: nthKey(i), Version: kv.Version{Time: 2}, Deleted: true})
					deleted++
				}
			}
			taken := 0
			for i := 1 << 30; taken < want; i++ {
				if kv.Partition(nthKey(i), partitions) != 0 {
					continue
				}
				err := m.Apply(t.Context(), []kv.Entry{{Key: nthKey(i), Value: make([]byte, size), Version: kv.Version{Time: 3}}}, nil)
				if err != nil {
					t.Fatalf("after %d deletions in partition %d and %d writes to partition 0, Apply = %v; want nil",
						deleted, deleteFrom, taken, err)
				}
				taken++
			}
			checkMemory(t, m)
		})
	}
}

func TestFullStoreAcceptsOverwritesThatAreNoLarger(t *testing.T) {
	t.Parallel()
	for _, size := range []int{100, 1000, 10_000, 100_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			m := newMemory(t, Options{Partitions: 8, MaxBytes: 1 << 20})
			taken := fillTo(t, m, size)
			for n, sub := range []int{0, 1, 2, size / 8, size / 2, size} {
				for _, i := range taken {
					put(t, m, kv.Entry{Key: nthKey(i), Value: make([]byte, size-sub), Version: kv.Version{Time: uint64(n + 2)}})
				}
				if got := m.Stats(0).Resident; size == 10_000 && sub == size/2 && got > m.maxBytes*3/4 {
					t.Errorf("Resident = %d after all values were halved; want at most 3/4 of the limit of %d", got, m.maxBytes)
				}
				checkMemory(t, m)
			}
		})
	}
}

// This test measures the heap, so it must not run in parallel with others.
func TestResidentMatchesHeapGrowth(t *testing.T) {
	if testing.Short() {
		t.Skip("the heap of a store of many records")
	}
	live := func() int64 {
		runtime.GC()
		runtime.GC()
		var ms runtime.MemStats
		runtime.ReadMemStats(&ms)
		return int64(ms.HeapAlloc)
	}
	for _, size := range []int{36, 1000, 10_000} {
		before := live()
		m := newMemory(t, Options{})
		compare := func(when string) {
			t.Helper()
			real, said := live()-before, m.Stats(0).Resident
			if off := real - said; off > said/20+200_000 || -off > said/20+200_000 {
				t.Errorf("values of %d bytes, %s: the heap has grown by %d, resident is %d", size, when, real, said)
			}
		}
		compare("empty")
		keys := 8_000_000 / (size + 100)
		for i := range keys {
			put(t, m, kv.Entry{Key: nthKey(i), Value: make([]byte, size), Version: kv.Version{Time: 1}, Expires: int64(i) * 300})
		}
		compare("filled")
		for i := range keys * 9 / 10 {
			put(t, m, kv.Entry{Key: nthKey(i), Version: kv.Version{Time: 2}, Deleted: true})
		}
		compare("emptied")
		m.Close()
	}
}
