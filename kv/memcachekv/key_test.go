package memcachekv

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/thunderdb/thunderdb/kv"
)

func TestItemKeysAreLegalAndDistinct(t *testing.T) {
	t.Parallel()
	keys := rapid.OneOf(
		rapid.SliceOfN(rapid.Byte(), 1, 260),
		rapid.SliceOfN(rapid.ByteRange('!', '~'), 1, 260),
		rapid.Map(rapid.IntRange(170, 1024), func(n int) []byte { return bytes.Repeat([]byte("k"), n) }),
		rapid.Map(rapid.IntRange(170, 1024), func(n int) []byte { return bytes.Repeat([]byte{0}, n) }),
	)
	prefixes := []string{newMark(), newMark(), "thunderdb:lease", "thunderdb:mark"}
	rapid.Check(t, func(t *rapid.T) {
		a, b := keys.Draw(t, "a"), keys.Draw(t, "b")
		seen := map[string]bool{}
		for _, prefix := range prefixes {
			for _, key := range [][]byte{a, b} {
				item := itemKey(prefix, key)
				if len(item) > maxItemKey || !legal([]byte(item)) {
					t.Fatalf("itemKey(%q) = %q; want a legal Memcached key", key, item)
				}
				if isHashed(item) && len(key) < 170 {
					t.Fatalf("itemKey hashed the %d-byte key %q; want no hashing below 170 bytes", len(key), key)
				}
				seen[item] = true
			}
		}
		want := 2 * len(prefixes)
		if bytes.Equal(a, b) {
			want = len(prefixes)
		}
		if len(seen) != want {
			t.Fatalf("%q and %q have %d items' keys %v, want %d", a, b, len(seen), seen, want)
		}
	})
}

func TestItemRoundTripsAndAHashedItemMatchesOnlyItsKey(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		key, other := rapid.SliceOfN(rapid.Byte(), 1, 1024).Draw(t, "key"), rapid.SliceOfN(rapid.Byte(), 1, 1024).Draw(t, "other")
		e := kv.Entry{Key: key, Value: rapid.SliceOf(rapid.Byte()).Draw(t, "value"), Version: at(1), ContentType: "a/b"}
		want := kv.AppendEntry(nil, &e)
		for _, name := range []string{"mark.key", "mark#hash"} {
			if got, ok := decodeItem(name, encodeItem(name, &e), key); !ok || !bytes.Equal(got, want) {
				t.Fatalf("decodeItem = %q, %v; want %q, true", got, ok, want)
			}
		}
		if _, ok := decodeItem("mark#hash", encodeItem("mark#hash", &e), other); ok != bytes.Equal(key, other) {
			t.Fatalf("decodeItem of the item for %q with key %q = %v; want true exactly if the keys are equal", key, other, ok)
		}
		decodeItem("mark#hash", other, key) // Arbitrary bytes must not cause a panic.
	})
}

// The test simulates the collision by copying one key's item to the other key's place.
func TestHashCollisionIsAMissThatAWriteReplaces(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 1)
	st := open(t, Options{}, addrs...)
	one, two := bytes.Repeat([]byte("1"), 500), bytes.Repeat([]byte("2"), 500)
	first := kv.Entry{Key: one, Value: []byte("one"), Version: at(9)}
	put(t, st, first)

	mark := *st.servers[0].mark.Load()
	from, to := itemKey(mark, one), itemKey(mark, two)
	if !isHashed(from) {
		t.Fatal("a key of 500 bytes is not hashed")
	}
	it, err := dialed(t, addrs[0]).get(from)
	if err != nil {
		t.Fatal(err)
	}
	set(t, addrs[0], to, string(it.value))
	expectNone(t, st, string(two))

	second := kv.Entry{Key: two, Value: []byte("two"), Version: at(1)} // older than the colliding item
	done := make([]kv.Applied, 1)
	if err := st.Apply(context.Background(), []kv.Entry{second}, done); err != nil || done[0] != (kv.Applied{Held: at(1)}) {
		t.Errorf("Apply over another key's item = %v with result %v; want it stored as a new key", err, done[0])
	}
	expect(t, st, second)
	expect(t, st, first)
}

func TestGetReportsACorruptItemUntilItIsOverwritten(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 1)
	st := open(t, Options{}, addrs...)
	put(t, st, entry("k", 9))
	name := itemKey(*st.servers[0].mark.Load(), []byte("k"))
	for _, text := range []string{"nonsense", "nonsense that is long enough for a version"} {
		set(t, addrs[0], name, text)
		if _, err := st.Get(context.Background(), []byte("k"), nil); !errors.Is(err, kv.ErrCorrupt) {
			t.Errorf("Get of nonsense: %v, want ErrCorrupt", err)
		}
		put(t, st, entry("k", 1))
		expect(t, st, entry("k", 1))
	}
}
