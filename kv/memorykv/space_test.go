package memorykv

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// copyOf returns a new store with the same entries and no garbage.
func copyOf(t *testing.T, m *Store) *Store {
	t.Helper()
	c := newMemory(t, Options{Partitions: m.partitions})
	for p := range m.partitions {
		err := m.Scan(t.Context(), p, nil, func(e *kv.Entry) bool {
			put(t, c, *e)
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// checkSpace checks that a store uses at most 1.5 times the memory of a fresh copy, plus two slabs per shard.
func checkSpace(t *testing.T, m *Store) {
	t.Helper()
	checkMemory(t, m)
	fresh := copyOf(t, m).Stats(0).Resident
	limit := fresh*3/2 + int64(2*slabSize*len(m.shards))
	if got := m.Stats(0).Resident; got > limit {
		t.Errorf("Resident = %d, and %d in a fresh copy; want at most %d", got, fresh, limit)
	}
}

// TestOverwritesAreReclaimed replaces values by larger and smaller ones, 40
// times as many bytes as the store holds in the end.
func TestOverwritesAreReclaimed(t *testing.T) {
	t.Parallel()
	m := newMemory(t, Options{Partitions: 2})
	rnd := rand.New(rand.NewPCG(5, 6))
	for n := range 40 {
		for i := range 1000 {
			put(t, m, kv.Entry{Key: nthKey(i), Value: make([]byte, rnd.IntN(2000)), Version: kv.Version{Time: uint64(n)}})
		}
	}
	checkSpace(t, m)
}

func TestDeletionsAndExpiryAreReclaimed(t *testing.T) {
	t.Parallel()
	const keys, expires = 5000, 1000
	m := newMemory(t, Options{Partitions: 2})
	for i := range keys {
		e := kv.Entry{Key: nthKey(i), Value: make([]byte, 1000), Version: kv.Version{Time: 1}}
		if i%2 == 0 {
			e.Expires = expires
		}
		put(t, m, e)
	}
	for i := 1; i < keys; i += 2 {
		put(t, m, kv.Entry{Key: nthKey(i), Version: kv.Version{Time: 2}, Deleted: true})
	}
	if n, err := m.Expire(t.Context(), expires, keys); n != keys/2 || err != nil {
		t.Fatalf("Expire = %d, %v, want %d", n, err, keys/2)
	}
	checkSpace(t, m)
	if st := m.Stats(0); st.Entries != keys || st.Keys != 0 || st.Bytes != 0 || st.Resident > keys*100 {
		t.Errorf("Stats = %+v; want only %d tombstones of at most 100 bytes each", st, keys)
	}
}

// Each large record has its own allocation.
func TestLargeRecordUsesAboutItsSizeAndIsFreedOnDeletion(t *testing.T) {
	t.Parallel()
	m := newMemory(t, Options{Partitions: 1})
	put(t, m, kv.Entry{Key: nthKey(1), Version: kv.Version{Time: 1}})
	empty := m.Stats(0).Resident
	for n, size := range []int{maxShared, maxShared + 1, slabSize, 1 << 20, 1 << 20, 7 << 17, 1 << 19, maxShared + 1} {
		put(t, m, kv.Entry{Key: nthKey(1), Value: make([]byte, size), Version: kv.Version{Time: uint64(n + 2)}})
		if got, most := m.Stats(0).Resident-empty, int64(size*9/8+slabBytes); got > most {
			t.Errorf("a value of %d bytes takes %d, want at most %d", size, got, most)
		}
		checkMemory(t, m)
	}
	put(t, m, kv.Entry{Key: nthKey(1), Version: kv.Version{Time: 100}, Deleted: true})
	if got := m.Stats(0).Resident; got > empty+slabSize {
		t.Errorf("Resident after deleting the large record = %d; want at most a slab more than the initial %d", got, empty)
	}
}

func TestFullStoreRefusesValuesUntilDeletionsFreeSpace(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int{1, 8} {
		t.Run(fmt.Sprintf("partitions=%d", partitions), func(t *testing.T) {
			t.Parallel()
			m := newMemory(t, Options{Partitions: partitions, MaxBytes: 2 << 20})
			taken := fillMemory(t, m, 1)
			for i := 0; i < taken; i += 2 {
				put(t, m, kv.Entry{Key: nthKey(i), Version: kv.Version{Time: 2}, Deleted: true})
			}
			if again := fillMemory(t, m, 3); again < taken/3 {
				t.Errorf("%d values filled the store, and %d more fit after half were deleted; want at least a third as many", taken, again)
			}
			checkMemory(t, m)
		})
	}
}

// Deletions of unknown keys fail with kv.ErrFull slightly above the limit.
func TestFullStoreLimitsTombstonesOnlyForUnknownKeys(t *testing.T) {
	t.Parallel()
	m := newMemory(t, Options{Partitions: 8, MaxBytes: 4 << 20})
	taken := fillMemory(t, m, 1)
	var err error
	n := 0
	for ; err == nil && n < 1<<20; n++ {
		err = m.Apply(t.Context(), []kv.Entry{{Key: nthKey(1<<30 + n), Version: kv.Version{Time: 2}, Deleted: true}}, nil)
	}
	if got, limit := m.resident.Load(), m.maxBytes+m.maxBytes/tombstoneShare+slabBytes; !errors.Is(err, kv.ErrFull) || n < 100 || got > limit {
		t.Errorf("deletion %d = %v with %d bytes resident; want ErrFull after at least 100 deletions, with at most %d bytes",
			n, err, got, limit)
	}
	for i := range taken {
		put(t, m, kv.Entry{Key: nthKey(i), Version: kv.Version{Time: 3}, Deleted: true})
	}
	checkMemory(t, m)
}

// fillMemory puts new values until one is refused, and returns how many were
// taken.
func fillMemory(t *testing.T, m *Store, time uint64) int {
	t.Helper()
	for n := 0; ; n++ {
		batch := []kv.Entry{
			{Key: nthKey(int(time-1)<<20 + n), Value: make([]byte, 1000), Version: kv.Version{Time: time}},
			{Key: []byte("tombstone"), Version: kv.Version{Time: time<<32 + uint64(n)}, Deleted: true},
		}
		done := make([]kv.Applied, 2)
		err := m.Apply(t.Context(), batch, done)
		if done[1].Held != batch[1].Version {
			t.Fatalf("Apply did not store the tombstone after value %d: %v", n, err)
		}
		if got, limit := m.resident.Load(), m.maxBytes+slabBytes; m.maxBytes > 0 && got > limit {
			t.Fatalf("%d bytes are resident, the limit and a slab are %d", got, limit)
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, kv.ErrFull) || done[0] != (kv.Applied{}) {
			t.Fatalf("Apply of value %d = %v with result %v; want ErrFull and an empty result", n, err, done[0])
		}
		return n
	}
}

// The shard still accepts records that fit its head slab or need no slab. Its entries can be read, overwritten in
// place and deleted.
func TestShardKeepsWorkingWhenSlabNumbersRunOut(t *testing.T) {
	t.Parallel()
	m := newMemory(t, Options{Partitions: 1})
	put(t, m, kv.Entry{Key: nthKey(0), Value: make([]byte, 1000), Version: kv.Version{Time: 1}})
	a := &m.shards[0].arena
	a.fills = append(a.fills, make([]fill, maxSlabs-len(a.slabs))...)
	a.slabs = append(a.slabs, make([]*slab, maxSlabs-len(a.slabs))...)

	n := fillMemory(t, m, 1)
	if n < slabSize/1200 || n > slabSize/1000 {
		t.Errorf("the head slab takes %d values of 1000 bytes; want %d to %d", n, slabSize/1200, slabSize/1000)
	}
	put(t, m, kv.Entry{Key: nthKey(n), Value: make([]byte, maxShared+1), Version: kv.Version{Time: 2}})
	put(t, m, kv.Entry{Key: nthKey(1), Value: make([]byte, 1000), Version: kv.Version{Time: 2}})
	for i := range n {
		if got, err := m.Get(t.Context(), nthKey(i), nil); err != nil || len(got.Value) != 1000 {
			t.Errorf("Get returned %d bytes for key %d, %v; want 1000 bytes", len(got.Value), i, err)
		}
	}
	put(t, m, kv.Entry{Key: nthKey(n), Version: kv.Version{Time: 3}, Deleted: true})
	put(t, m, kv.Entry{Key: nthKey(1), Version: kv.Version{Time: 3}, Deleted: true})
	checkMemory(t, m)
	a.free = []int{500, 501, 502} // Continue with only a few free slab numbers.
	churn(t, m, rand.New(rand.NewPCG(7, 8)), 4, 500)
	checkMemory(t, m)
}
