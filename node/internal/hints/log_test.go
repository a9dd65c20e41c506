package hints

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func version(n int) kv.Version { return kv.Version{Time: uint64(n), Node: 7} }

// content returns all that a Log holds, oldest first, as text, and fails the
// test where its sums do not agree with it.
func content(t testing.TB, l *Log) map[uint64][]string {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[uint64][]string{}
	var count, bytes int64
	for target, q := range l.queues {
		for e := q.order.Front(); e != nil; e = e.Next() {
			h := e.Value.(*hint)
			out[target] = append(out[target], fmt.Sprintf("%s@%d", h.Key, h.Version.Time))
			count++
			bytes += int64(len(h.Key)) + overhead
			if q.byKey[h.Key] != e {
				t.Errorf("%s is in the order of %d, and not by its key", h.Key, target)
			}
		}
		if len(out[target]) != len(q.byKey) {
			t.Errorf("%d: %d in order, %d by key", target, len(out[target]), len(q.byKey))
		}
	}
	if count != l.count || bytes != l.bytes {
		t.Errorf("count %d, bytes %d; want %d, %d", l.count, l.bytes, count, bytes)
	}
	return out
}

func expect(t testing.TB, l *Log, want map[uint64][]string) {
	t.Helper()
	if got := content(t, l); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("held: %v; want %v", got, want)
	}
}

func TestOneHintForAKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		adds []string // target, key, version
		want map[uint64][]string
	}{
		"newest stays":         {[]string{"1 a 5", "1 a 3"}, map[uint64][]string{1: {"a@5"}}},
		"newest replaces":      {[]string{"1 a 3", "1 a 5"}, map[uint64][]string{1: {"a@5"}}},
		"newest is last":       {[]string{"1 a 3", "1 b 4", "1 a 5"}, map[uint64][]string{1: {"b@4", "a@5"}}},
		"same keeps its place": {[]string{"1 a 3", "1 b 4", "1 a 3"}, map[uint64][]string{1: {"a@3", "b@4"}}},
		"targets apart":        {[]string{"1 a 5", "2 a 3"}, map[uint64][]string{1: {"a@5"}, 2: {"a@3"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := New(time.Time{})
			for _, add := range c.adds {
				var target uint64
				var key string
				var v int
				if _, err := fmt.Sscan(add, &target, &key, &v); err != nil {
					t.Fatal(err)
				}
				l.Add(target, 1, []byte(key), version(v))
			}
			expect(t, l, c.want)
		})
	}
}

func TestDrop(t *testing.T) {
	t.Parallel()
	l := New(time.Time{})
	l.Add(9, 4, []byte("a"), version(1))
	l.Add(2, 4, []byte("a"), version(1))
	l.Add(2, 5, []byte("b"), version(1))
	if got := l.Targets(); !slices.Equal(got, []uint64{2, 9}) {
		t.Errorf("targets: %v", got)
	}
	l.Drop(2)
	l.Drop(77)
	expect(t, l, map[uint64][]string{9: {"a@1"}})
	if got := l.Targets(); !slices.Equal(got, []uint64{9}) || !l.Lost().IsZero() {
		t.Errorf("targets after a drop: %v, lost at %v", got, l.Lost())
	}
}

// Beyond the limit of memory new hints are lost, and those that wait are not.
func TestTooMany(t *testing.T) {
	t.Parallel()
	l := New(time.Time{})
	key := make([]byte, 1<<20)
	for i := range 100 {
		key[0] = byte(i)
		l.Add(1, 1, key, version(1))
		if full := i > 62; l.Lost().IsZero() == full {
			t.Fatalf("after %d: lost at %v", i, l.Lost())
		}
	}
	if l.Count() != 63 || l.Oldest(1, time.Now())[0].Key[0] != 0 {
		t.Errorf("%d are held", l.Count())
	}
	key[0] = 7
	l.Add(1, 1, key, version(2)) // takes no more room
	if all := l.Oldest(1, time.Now()); all[62].Version != version(2) {
		t.Errorf("the last one is for %v", all[62].Version)
	}
}

func TestOldAreLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := New(time.Time{})
		l.Add(1, 1, []byte("a"), version(1))
		l.Add(1, 1, []byte("b"), version(1))
		time.Sleep(time.Hour)
		l.Add(1, 1, []byte("a"), version(2)) // missed anew
		time.Sleep(maxAge - time.Hour)
		l.Targets()
		expect(t, l, map[uint64][]string{1: {"b@1", "a@2"}})
		time.Sleep(time.Second)
		l.Targets()
		expect(t, l, map[uint64][]string{1: {"a@2"}})
		if !l.Lost().Equal(time.Now()) {
			t.Errorf("lost at %v", l.Lost())
		}
		time.Sleep(maxAge)
		if got := l.Targets(); len(got) > 0 || len(l.queues) > 0 {
			t.Errorf("targets %v, %d queues", got, len(l.queues))
		}
	})
}

func TestOldestFirst(t *testing.T) {
	t.Parallel()
	l := New(time.Time{})
	for i := range 1201 {
		l.Add(1, i%16, fmt.Appendf(nil, "k%d", i), version(1))
	}
	began, next := time.Now(), 0
	for batch := l.Oldest(1, began); len(batch) > 0; batch = l.Oldest(1, began) {
		if len(batch) != min(batchSize, 1201-next) {
			t.Errorf("%d at once after %d", len(batch), next)
		}
		for _, h := range batch {
			if want := (Hint{next % 16, fmt.Sprintf("k%d", next), version(1)}); h != want {
				t.Fatalf("%+v; want %+v", h, want)
			}
			l.Add(1, h.Partition, []byte(h.Key), version(1+next%2)) // some are missed anew
			l.Done(1, h)
			next++
		}
	}
	if next != 1201 || l.Count() != 600 {
		t.Errorf("%d were there, %d are left", next, l.Count())
	}
}

// Whatever is done at once, of each key the newest version is given in the end.
func TestAddWhileGiven(t *testing.T) {
	t.Parallel()
	l := New(time.Time{})
	const keys, rounds, writers = 700, 6, 3
	got := map[string]kv.Version{}
	give := func() {
		for i, h := range l.Oldest(1, time.Now()) {
			if i%3 == 0 {
				got[h.Key] = h.Version
				l.Done(1, h)
			}
		}
	}
	var adding sync.WaitGroup
	for w := range writers {
		adding.Go(func() {
			for n := range keys * rounds {
				l.Add(1, n%16, fmt.Appendf(nil, "k%d", n%keys), version(1+n/keys*writers+w))
				l.Add(2, n%16, fmt.Appendf(nil, "k%d", n%keys), version(1))
				l.Drop(2)
			}
		})
	}
	for range 100 {
		give()
	}
	adding.Wait()
	for l.Count() > 0 {
		give()
	}
	for key, v := range got {
		if v != version(rounds*writers) {
			t.Errorf("%s was given up to %v", key, v)
		}
	}
	if len(got) != keys {
		t.Errorf("%d keys, want %d", len(got), keys)
	}
}
