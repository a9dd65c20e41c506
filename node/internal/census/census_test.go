package census

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// remoteStore is a store that is not observable, and counts its scans.
type remoteStore struct {
	store    kv.Scanner
	scans    atomic.Int32
	surveyed func() // called after the answer of Occupied is fixed
}

func (s *remoteStore) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	s.scans.Add(1)
	return s.store.Scan(ctx, partition, from, visit)
}

func (s *remoteStore) Occupied(ctx context.Context, partitions []int) ([]int, error) {
	defer s.surveyed()
	return slices.DeleteFunc(slices.Clone(partitions), func(p int) bool {
		empty := true
		_ = s.store.Scan(ctx, p, nil, func(*kv.Entry) bool { empty = false; return false })
		return empty
	}), nil
}

func TestCountScansOnlyOccupiedPartitionsOfARemoteStore(t *testing.T) {
	t.Parallel()
	const partitions = 256
	store, err := memorykv.New(memorykv.Options{Partitions: partitions})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	remote := &remoteStore{store: store}
	c := New(remote, partitions, func([]byte, kv.Version) bool { return false })
	write := func(key string) {
		e := kv.Entry{Key: []byte(key), Version: kv.Version{Time: 1, Node: 1}}
		if err := store.Apply(t.Context(), []kv.Entry{e}, make([]kv.Applied, 1)); err != nil {
			t.Fatal(err)
		}
		c.WrittenKey(kv.Partition(e.Key, partitions), e.Key)
	}
	write("a")
	write("b")
	remote.surveyed = func() { write("written during the survey") }
	all, err := c.Count(t.Context(), 0)
	keys := int32(0)
	for _, tally := range slices.Concat(all...) {
		keys += tally.Keys
	}
	if err != nil || keys != 3 || remote.scans.Load() != 3 {
		t.Errorf("%d keys after %d scans, %v; want 3 and 3", keys, remote.scans.Load(), err)
	}
}

func TestOverwritesKeepTheCountsExact(t *testing.T) {
	t.Parallel()
	store, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	c := New(store, 1, func(_ []byte, v kv.Version) bool { return v.Time <= 1 })
	if err := c.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := &c.partitions[0]
	for i, step := range []struct {
		name           string
		entry          kv.Entry
		keys, expiring int32
		ignored        bool
	}{
		{name: "a flushed value"},
		{name: "over a flushed value", keys: 1},
		{name: "over a value", keys: 1, ignored: true},
		{name: "with an expiry", entry: kv.Entry{Expires: 1 << 60}, keys: 1, expiring: 1},
		{name: "with the same expiry", entry: kv.Entry{Expires: 1 << 60}, keys: 1, expiring: 1, ignored: true},
		{name: "without an expiry", keys: 1},
		{name: "a tombstone", entry: kv.Entry{Deleted: true}},
		{name: "over a tombstone", keys: 1},
	} {
		e, before := step.entry, p.changes
		e.Key, e.Version = []byte("key"), kv.Version{Time: uint64(i + 1), Node: 1}
		if err := store.Apply(t.Context(), []kv.Entry{e}, make([]kv.Applied, 1)); err != nil {
			t.Fatal(err)
		}
		if got := p.inline[0]; got.Keys != step.keys || got.Expiring != step.expiring || (p.changes == before) != step.ignored {
			t.Errorf("%s: %+v after %d changes; want %+v", step.name, got, p.changes-before, step)
		}
	}
}
