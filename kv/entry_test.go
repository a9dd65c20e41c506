package kv

import (
	"testing"

	"pgregory.net/rapid"
)

// Nodes and their disks rely on these numbers, so they must never change. They are published xxhash64 values.
func TestPartitionIsFixed(t *testing.T) {
	t.Parallel()
	for key, hash := range map[string]uint64{
		"":    0xef46db3751d8e999,
		"a":   0xd24ec4f1a98c6e5b,
		"abc": 0x44bc2cf5ad770999,
	} {
		for _, count := range []int{1, 7, DefaultPartitions} {
			if got, want := Partition([]byte(key), count), int(hash%uint64(count)); got != want {
				t.Errorf("Partition(%q, %d) = %d, want %d", key, count, got, want)
			}
		}
	}
}

// Otherwise replicas would never converge. For the same reason, no entry supersedes itself.
func TestSupersedesPicksExactlyOneOfTwoDifferentEntries(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string) Entry {
			return Entry{Version: versions().Draw(t, name), Deleted: rapid.Bool().Draw(t, "deleted")}
		}
		a, b := draw("a"), draw("b")
		if rapid.Bool().Draw(t, "same version") {
			b.Version = a.Version
		}
		differ := a.Version != b.Version || a.Deleted != b.Deleted
		if a.Supersedes(&a) || (a.Supersedes(&b) != b.Supersedes(&a)) != differ {
			t.Fatalf("a = %+v, b = %+v: a.Supersedes(b) = %v, b.Supersedes(a) = %v; want one winner exactly if they differ, and a not to supersede itself",
				a, b, a.Supersedes(&b), b.Supersedes(&a))
		}
		if a.Version.Compare(b.Version) > 0 && !a.Supersedes(&b) {
			t.Fatalf("%+v does not supersede the older %+v", a, b)
		}
		if a.Version == b.Version && !a.Deleted && b.Deleted && !a.Supersedes(&b) {
			t.Fatalf("the entry does not supersede the tombstone that it became")
		}
	})
}

func TestEntryIsLiveUnlessDeletedOrExpired(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		entry Entry
		want  bool
	}{
		{Entry{}, true},
		{Entry{Deleted: true}, false},
		{Entry{Expires: 99}, false},
		{Entry{Expires: 100}, false}, // It expires at exactly that time.
		{Entry{Expires: 101}, true},
		{Entry{Expires: 101, Deleted: true}, false},
	} {
		if got := c.entry.Live(100); got != c.want {
			t.Errorf("%+v at 100: Live() = %v, want %v", c.entry, got, c.want)
		}
	}
}
