package kvtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// start is the reference time, in Unix milliseconds, for the versions and expiries of the suite's entries.
const start = 1_700_000_000_000

// at returns the version of a key's nth write, which is n clock ticks after start.
func at(n int) kv.Version { return kv.Version{Time: start<<16 + uint64(n), Node: 1} }

// key returns the nth of a sequence of keys.
func key(n int) []byte { return strconv.AppendInt([]byte("key-"), int64(n), 10) }

// write returns the live entry for the nth write of k, whose value encodes both k and n. For half of the
// keys, the value's length is constant. For the others, it varies with n.
func write(k []byte, n int) kv.Entry {
	value := fmt.Appendf(nil, "%s=%06d;", k, n)
	pad := 100
	if k[len(k)-1]%2 == 0 {
		pad = n * 37 % 500
	}
	return kv.Entry{
		Key:         k,
		Value:       append(value, bytes.Repeat([]byte{'.'}, pad)...),
		Version:     at(n),
		ContentType: "text/plain",
	}
}

// written reports whether e is intact, that is, equal to the entry that write generates for its key and version.
func written(e *kv.Entry) bool {
	want := write(e.Key, int(e.Version.Time-start<<16))
	return same(e, &want)
}

func deletion(k []byte, n int) kv.Entry {
	return kv.Entry{Key: k, Version: at(n), Deleted: true}
}

// tombstone returns the tombstone that replaces e when it expires.
func tombstone(e *kv.Entry) kv.Entry {
	return kv.Entry{Key: e.Key, Version: e.Version, Expires: e.Expires, Deleted: true}
}

// apply calls Apply, and returns the versions that it reports for each entry. It fails the test on an error.
func apply(t tester, store kv.Store, entries ...kv.Entry) []kv.Applied {
	t.Helper()
	done := make([]kv.Applied, len(entries))
	if err := store.Apply(context.Background(), entries, done); err != nil {
		t.Fatalf("Apply of %d entries: %v", len(entries), err)
	}
	return done
}

// applied returns the expected kv.Applied, given the numbers of the writes that were stored before and after.
// 0 means no entry.
func applied(was, held int) kv.Applied { return kv.Applied{Was: atOrNone(was), Held: atOrNone(held)} }

func atOrNone(n int) kv.Version {
	if n == 0 {
		return kv.Version{}
	}
	return at(n)
}

// get returns the entry of k, or fails the test.
func get(t tester, store kv.Store, k []byte) kv.Entry {
	t.Helper()
	e, err := store.Get(context.Background(), k, nil)
	if err != nil {
		t.Fatalf("Get(%s): %v", shorten(k), err)
	}
	return e
}

// expect fails the test unless the store holds want.
func expect(t tester, store kv.Store, want *kv.Entry) {
	t.Helper()
	if got := get(t, store, want.Key); !same(&got, want) {
		t.Fatalf("Get(%s) = %s, want %s", shorten(want.Key), describe(&got), describe(want))
	}
}

func expectNone(t tester, store kv.Store, k []byte) {
	t.Helper()
	if e, err := store.Get(context.Background(), k, nil); !errors.Is(err, kv.ErrNotFound) {
		t.Fatalf("Get(%s) of an unknown key = %s, %v, want ErrNotFound", shorten(k), describe(&e), err)
	}
}

// scan returns copies of the first limit entries that a Scan visits. It checks that their keys are sorted,
// are >= from, and belong to the partition.
func (s *suite) scan(t tester, store kv.Scanner, partition int, from []byte, limit int) []kv.Entry {
	t.Helper()
	var found []kv.Entry
	// Do not fail the test inside the visitor, because the store may have resources open while it calls it.
	err := store.Scan(context.Background(), partition, from, func(e *kv.Entry) bool {
		found = append(found, clone(e))
		return len(found) < limit
	})
	if err != nil {
		t.Fatalf("Scan(%d, %s): %v", partition, shorten(from), err)
	}
	if len(found) > limit {
		t.Fatalf("Scan went on after visit returned false")
	}
	last := from
	for i := range found {
		k := found[i].Key
		if c := bytes.Compare(k, last); c < 0 || (c == 0 && i > 0) {
			t.Fatalf("Scan from %s visited %s after %s", shorten(from), shorten(k), shorten(last))
		}
		if p := kv.Partition(k, s.Partitions); p != partition {
			t.Fatalf("Scan of partition %d visited %s of %d", partition, shorten(k), p)
		}
		last = k
	}
	return found
}

func clone(e *kv.Entry) kv.Entry {
	c := *e
	c.Key = bytes.Clone(e.Key)
	c.Value = bytes.Clone(e.Value)
	return c
}

// together returns n keys that hash to partition 0, sorted.
func (s *suite) together(n int) [][]byte {
	keys := slices.Clone(s.neighbours()[:n])
	slices.SortFunc(keys, bytes.Compare)
	return keys
}

// findNeighbours searches for keys that hash to partition 0, until it has enough for any test. It increments
// the digits in place instead of formatting each candidate, because it tries millions.
func (s *suite) findNeighbours() [][]byte {
	keys := make([][]byte, 0, many)
	try := []byte("key-00000000")
	for len(keys) < many {
		if kv.Partition(try, s.Partitions) == 0 {
			keys = append(keys, bytes.Clone(try))
		}
		digit := len(try) - 1
		for ; try[digit] == '9'; digit-- {
			try[digit] = '0'
		}
		try[digit]++
	}
	return keys
}

// many is a number of keys that exceeds any reasonable page size of a store's scan.
const many = 2100

// applyAll applies entries in batches of 300.
func applyAll(t tester, store kv.Store, entries []kv.Entry) {
	t.Helper()
	for batch := range slices.Chunk(entries, 300) {
		apply(t, store, batch...)
	}
}

// expectEach checks that the store holds each entry.
func expectEach(t tester, store kv.Store, want []kv.Entry) {
	t.Helper()
	for i := range want {
		expect(t, store, &want[i])
	}
}

// inParallel runs n workers, reports their errors, and waits for them.
func inParallel(t *testing.T, n int, work func(worker int) error) {
	var group sync.WaitGroup
	for w := range n {
		group.Go(func() {
			if err := work(w); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
}

// pollDone yields the CPU, and reports whether done is closed. Without the yield, a loop that polls a
// store runs for its whole time slice between any two steps of the writers that it waits for.
func pollDone(done <-chan struct{}) bool {
	runtime.Gosched()
	select {
	case <-done:
		return true
	default:
		return false
	}
}
