package rediskv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// at returns the nth version.
func at(n int) kv.Version { return kv.Version{Time: uint64(n), Node: 1} }

// put applies entries, and fails the test on an error.
func put(t testing.TB, s *Store, entries ...kv.Entry) []kv.Applied {
	t.Helper()
	done := make([]kv.Applied, len(entries))
	if err := s.Apply(context.Background(), entries, done); err != nil {
		t.Fatal(err)
	}
	return done
}

func TestScriptOrdersVersionsLikeSupersedes(t *testing.T) {
	t.Parallel()
	s := open(t, commonServer(t).url(), Options{})
	word := rapid.OneOf(
		rapid.SampledFrom([]uint64{
			0, 1, 0x7f, 0x80, 0xff, 0x100, 1<<16 - 1, 1 << 16, 1<<31 - 1, 1 << 31, 1<<32 - 1, 1 << 32, 1<<48 - 1, 1 << 48,
			1 << 53, 1<<53 + 1, 1 << 63, 1<<63 + 1, 1<<64 - 2, 1<<64 - 1, 0x4100000000000000, 0x6100000000000000,
		}), rapid.Uint64())
	version := rapid.Custom(func(t *rapid.T) kv.Version {
		return kv.Version{Time: word.Draw(t, "time"), Node: word.Draw(t, "node")}
	})
	keys := 0
	rapid.Check(t, func(rt *rapid.T) {
		var batch []kv.Entry
		for i := range 40 {
			keys++
			one := kv.Entry{Key: fmt.Append(nil, keys), Version: version.Draw(rt, "one"), Deleted: rapid.Bool().Draw(rt, "deleted")}
			two := one
			two.Deleted = rapid.Bool().Draw(rt, "deleted too")
			if i%4 > 0 {
				two.Version.Time = version.Draw(rt, "time").Time
			}
			if i%4 > 1 {
				two.Version.Node = version.Draw(rt, "node").Node
			}
			batch = append(batch, one, two)
		}
		done := put(t, s, batch...)
		for i := 0; i < len(batch); i += 2 {
			want := batch[i]
			if batch[i+1].Supersedes(&want) {
				want = batch[i+1]
			}
			got, err := s.Get(context.Background(), want.Key, nil)
			if err != nil || got.Version != want.Version || got.Deleted != want.Deleted ||
				done[i+1] != (kv.Applied{Held: want.Version, Was: batch[i].Version}) {
				rt.Fatalf("after %+v and %+v, Get = %+v, %v, done %v; want %+v to win", batch[i], batch[i+1], got, err, done[i+1], want)
			}
		}
	})
}

func TestBatchLargerThanAWindowIsStoredCompletely(t *testing.T) {
	t.Parallel()
	for _, url := range []string{commonServer(t).url(), commonCluster(t)} {
		s := open(t, url, Options{})
		var batch []kv.Entry
		var keys [][]byte
		for i := range 5000 {
			size := 10
			if i%500 == 0 {
				size = 1 << 20
			}
			batch = append(batch, kv.Entry{Key: fmt.Append(nil, i), Value: bytes.Repeat([]byte{byte(i)}, size), Version: at(i)})
			keys = append(keys, batch[i].Key)
		}
		put(t, s, batch...)
		done := put(t, s, slices.Repeat([]kv.Entry{{Key: keys[0]}}, 3)...)
		if want := slices.Repeat([]kv.Applied{{Held: at(0), Was: at(0)}}, 3); !slices.Equal(done, want) {
			t.Errorf("Apply reported %v; want %v", done, want)
		}
		found, errs := make([]kv.Entry, len(keys)), make([]error, len(keys))
		s.GetBatch(context.Background(), keys, found, errs)
		for i := range keys {
			if errs[i] != nil || !bytes.Equal(found[i].Value, batch[i].Value) || found[i].Version != at(i) {
				t.Fatalf("GetBatch of key %d = error %v, version %v, %d bytes; want the entry as written",
					i, errs[i], found[i].Version, len(found[i].Value))
			}
		}
		if st := s.Stats(0); st.Entries != 5000 || st.Keys != 5000 {
			t.Errorf("Stats = %+v; want 5000 entries and keys", st)
		}
	}
}

func TestWindowLimitsTheEntriesAndBytesInFlight(t *testing.T) {
	t.Parallel()
	small, large := kv.Entry{}, kv.Entry{Value: make([]byte, 1<<20)}
	for _, c := range []struct {
		entries []kv.Entry
		want    int
	}{
		{slices.Repeat([]kv.Entry{small}, windowEntries), windowEntries},
		{slices.Repeat([]kv.Entry{small}, windowEntries+1), windowEntries},
		{slices.Repeat([]kv.Entry{large}, 9), 4},
		{[]kv.Entry{{Value: make([]byte, windowBytes+1)}, small}, 1},
		{[]kv.Entry{small}, 1},
	} {
		if got := window(c.entries); got != c.want {
			t.Errorf("window of %d entries is %d, want %d", len(c.entries), got, c.want)
		}
	}
}

// Each piece is one call of the script.
func TestBatchIsCutIntoSmallOrderedPiecesPerGroup(t *testing.T) {
	t.Parallel()
	for hosts, groups := range map[int]int{1: 1, 2: 3} {
		s := &Store{layout: newLayout("n", 12, groups), target: &target{hosts: make([]string, hosts)}}
		var entries []kv.Entry
		for i := range 1000 {
			entries = append(entries, kv.Entry{Key: fmt.Append(nil, i), Value: make([]byte, i/900*100_000)})
		}
		w := &writing{store: s, entries: entries, data: encode(entries)}
		w.cut()
		last, n := make([]int, groups), 0
		for _, p := range w.pieces {
			if len(p.at) > pieceEntries || p.size > pieceBytes+101_000 || len(p.keys) != 4+len(p.at)+1 ||
				len(p.args) != 2+2*len(p.at) {
				t.Errorf("cut made a piece of %d entries, %d keys, %d arguments, %d bytes; want n entries within the limits, n+5 keys, 2n+2 arguments",
					len(p.at), len(p.keys), len(p.args), p.size)
			}
			for _, i := range p.at {
				_, group := s.layout.place(entries[i].Key)
				if !slices.Equal(p.keys[:4], s.layout.statsKeys(group)) || i < last[group] {
					t.Errorf("cut put entry %d of group %d after entry %d, with key %s; want batch order and the group's own keys",
						i, group, last[group], p.keys[0])
				}
				last[group] = i
				n++
			}
		}
		if n != len(entries) {
			t.Errorf("cut put %d entries into pieces; want %d", n, len(entries))
		}
	}
}

// This goes beyond what the conformance suite requires of a full store.
func TestFullServerRefusesOnlyNewValues(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{})
	ctx := context.Background()
	put(t, s,
		kv.Entry{Key: []byte("k"), Value: []byte("v"), Version: at(5)},
		kv.Entry{Key: []byte("expired"), Value: make([]byte, 100), Version: at(5), Expires: 1000})
	server.command(t, "CONFIG", "SET", "maxmemory", "1mb") // Even an empty server uses more.

	batch := []kv.Entry{
		{Key: []byte("k"), Version: at(4)},
		{Key: []byte("k"), Value: []byte("w"), Version: at(6)},
		{Key: []byte("other"), Value: []byte("w"), Version: at(6)},
		{Key: []byte("k"), Version: at(7), Deleted: true},
		{Key: []byte("k"), Value: []byte("w"), Version: at(6)},
	}
	done := make([]kv.Applied, len(batch))
	if err := s.Apply(ctx, batch, done); !errors.Is(err, kv.ErrFull) {
		t.Errorf("Apply in a full server: %v; want ErrFull", err)
	}
	want := []kv.Applied{{Held: at(5), Was: at(5)}, {}, {}, {Held: at(7), Was: at(5)}, {Held: at(7), Was: at(7)}}
	if !slices.Equal(done, want) {
		t.Errorf("Apply reported %v; want %v", done, want)
	}
	if err := s.Apply(ctx, []kv.Entry{{Key: []byte("k"), Value: []byte("w"), Version: at(6)}}, done[:1]); err != nil || done[0].Held != at(7) {
		t.Errorf("Apply of an outdated entry in a full server = %v, %v; want version 7 held and no error", done[0], err)
	}
	if err := s.SaveMeta(ctx, "name", []byte("data")); err != nil {
		t.Errorf("SaveMeta in a full server: %v", err)
	}
	if n, err := s.Expire(ctx, 2000, 10); n != 1 || err != nil {
		t.Errorf("Expire in a full server = %d, %v; want 1", n, err)
	}
	if st, err := s.count(ctx, 2000); err != nil || st.Entries != 2 || st.Keys != 0 {
		t.Errorf("Stats in a full server = %+v, %v; want 2 entries and no live keys", st, err)
	}
	if err := s.renew(ctx, func() bool { return false }); err != nil {
		t.Errorf("renewing the lease in a full server: %v", err)
	}
	if err := s.Scan(ctx, kv.Partition([]byte("k"), kv.DefaultPartitions), nil, func(*kv.Entry) bool { return true }); err != nil {
		t.Errorf("Scan in a full server: %v", err)
	}
	purged := make([]bool, 3)
	refs := []kv.Ref{{Key: []byte("k"), Version: at(7)}, {Key: []byte("expired"), Version: at(5)}, {Key: []byte("k"), Version: at(7)}}
	if err := s.Purge(ctx, refs, purged); err != nil || !slices.Equal(purged, []bool{true, true, false}) {
		t.Errorf("Purge in a full server: %v, %v; want [true true false]", purged, err)
	}
	if names, err := server.command(t, "KEYS", "*:p*").StringSlice(); err != nil || len(names) > 0 {
		t.Errorf("KEYS after Purge = %s, %v; want no partition keys", names, err)
	}
	if st, err := s.count(ctx, 2000); err != nil || st != (kv.Stats{}) {
		t.Errorf("count of an empty store = %+v, %v; want all zero", st, err)
	}
	open(t, server.url(), Options{})

	server.command(t, "CONFIG", "SET", "maxmemory", "0")
	put(t, s, batch[2])
}

// Data that the store cannot have written must not be mistaken for an entry or a miss.
func TestForeignDataIsReportedAsCorrupt(t *testing.T) {
	t.Parallel()
	server := commonServer(t)
	s := open(t, server.url(), Options{})
	ctx := context.Background()
	k := []byte("k")
	hash := s.layout.hash(kv.Partition(k, kv.DefaultPartitions))
	server.command(t, "HSET", hash, "k", "0123456789abcdef")
	found, errs := make([]kv.Entry, 1), make([]error, 1)
	check := func(err error) {
		t.Helper()
		if !errors.Is(err, kv.ErrCorrupt) {
			t.Errorf("the call on corrupt data returned %v; want ErrCorrupt", err)
		}
	}
	_, err := s.Get(ctx, k, nil)
	check(err)
	s.GetBatch(ctx, [][]byte{k}, found, errs)
	check(errs[0])
	check(s.Scan(ctx, kv.Partition(k, kv.DefaultPartitions), nil, func(*kv.Entry) bool { return true }))
	put(t, s, kv.Entry{Key: k, Value: []byte("v"), Version: at(1)}) // A write repairs it.
	if _, err := s.Get(ctx, k, nil); err != nil {
		t.Error(err)
	}
	server.command(t, "DEL", hash)
	server.command(t, "SET", hash, "a string")
	_, err = s.Get(ctx, k, nil)
	check(err)
	check(s.Apply(ctx, []kv.Entry{{Key: k}}, nil))
}

func TestWriteReplacesCorruptEntryThatLooksNewer(t *testing.T) {
	t.Parallel()
	const highVersion = "0123456789abcdef"
	for name, rest := range map[string]string{
		"only flags":             "\x00",
		"unknown flags":          "\x02\x00value",
		"truncated expiry":       "\x01\x00\x00",
		"truncated length":       "\x00\x80",
		"truncated content type": "\x00\x09text",
		"huge length":            "\x00" + strings.Repeat("\xff", 200) + "\x00",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := commonServer(t)
			s := open(t, server.url(), Options{})
			key := []byte("k")
			server.command(t, "HSET", s.layout.hash(kv.Partition(key, kv.DefaultPartitions)), "k", highVersion+rest)
			if _, err := s.Get(t.Context(), key, nil); !errors.Is(err, kv.ErrCorrupt) {
				t.Fatalf("Get before the write returns %v, want ErrCorrupt", err)
			}

			results := make([]kv.Applied, 1)
			err := s.Apply(t.Context(), []kv.Entry{{Key: key, Value: []byte("v"), Version: at(1)}}, results)
			if err != nil || results[0] != (kv.Applied{Held: at(1)}) {
				t.Errorf("Apply returns %+v, %v; want the entry stored as a new key", results[0], err)
			}
			if got, err := s.Get(t.Context(), key, nil); err != nil || string(got.Value) != "v" {
				t.Errorf("Get after the write returns %q, %v; want \"v\"", got.Value, err)
			}
		})
	}
}

func TestNamespacesWithSimilarNamesAreIsolated(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	ctx := context.Background()
	names := []string{
		"a", "A", "a}", "{a}", "a}:p0", "a/0", "a%2F0", "a:meta", ":", "{", "}", "{}", "a ", "a\n", "a\x00", "\xff\xfe", "ä", "*", "a*",
	}
	var stores []*Store
	for i, name := range names {
		s := open(t, server.url(), Options{Namespace: name})
		stores = append(stores, s)
		put(t, s, kv.Entry{Key: []byte("k"), Value: []byte(name), Version: at(100 - i)})
		if err := s.SaveMeta(ctx, "name", []byte(name)); err != nil {
			t.Fatal(err)
		}
	}
	for i, s := range stores {
		name := names[i]
		if got, err := s.Get(ctx, []byte("k"), nil); err != nil || string(got.Value) != name || got.Version != at(100-i) {
			t.Errorf("namespace %q: Get = %q at version %v, %v; want its own entry", name, got.Value, got.Version, err)
		}
		if data, err := s.LoadMeta(ctx, "name"); err != nil || string(data) != name {
			t.Errorf("namespace %q: LoadMeta = %q, %v; want its own name", name, data, err)
		}
		if st := s.Stats(0); st.Entries != 1 {
			t.Errorf("namespace %q: Stats = %+v; want 1 entry", name, st)
		}
	}
}

func TestGroupsAreSpreadEvenlyOverClusterSlots(t *testing.T) {
	t.Parallel()
	s := open(t, commonCluster(t), Options{})
	if len(s.layout.groups) != clusterGroups {
		t.Fatalf("the layout has %d groups; want %d", len(s.layout.groups), clusterGroups)
	}
	member := (&server{&testenv.Server{Addr: s.target.hosts[0]}}).client()
	defer member.Close()
	for g := range s.layout.groups {
		names := append(s.layout.statsKeys(g), s.layout.hash(g), s.layout.hash(g+clusterGroups))
		for _, name := range names {
			slot, err := member.ClusterKeySlot(context.Background(), name).Result()
			if err != nil || int(slot)/(slots/clusterGroups) != g || int(slot) != keyhash.Slot(name) {
				t.Errorf("CLUSTER KEYSLOT of %s in group %d = %d, %v; want a slot in the group's range that matches keyhash.Slot",
					name, g, slot, err)
			}
		}
	}
}
