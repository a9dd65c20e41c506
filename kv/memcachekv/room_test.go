package memcachekv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestEvictionCausesMissesButNoStaleReadsOrLostMetadata(t *testing.T) {
	t.Parallel()
	mc := startMemcached(t, "-m", "4")
	st := open(t, Options{Timeout: 2 * time.Minute}, mc.Addr)
	if err := st.SaveMeta(context.Background(), "id", []byte("me")); err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	owners := []*owner{
		newOwner(st, "small", 1000, 100), newOwner(st, "medium", 1000, 3000),
		newOwner(st, "large", 100, 60_000), newOwner(st, strings.Repeat("hashed", 50), 500, 2000),
	}
	for _, o := range owners {
		group.Go(func() {
			for n := range 2 {
				if err := o.round(n + 1); err != nil && !errors.Is(err, kv.ErrFull) {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	var hits, misses int64
	for _, o := range owners {
		hits, misses = hits+o.hits.Load(), misses+o.misses.Load()
		if o.failures.Load() > 0 {
			t.Errorf("%d calls of %.20s failed", o.failures.Load(), o.name)
		}
	}
	if hits == 0 || misses == 0 {
		t.Errorf("%d hits and %d misses, want some of both", hits, misses)
	}
	st.Close()
	st = open(t, Options{Namespace: st.opts.Namespace}, mc.Addr)
	if data, err := st.LoadMeta(context.Background(), "id"); string(data) != "me" {
		t.Errorf("LoadMeta after evictions = %q, %v; want \"me\"", data, err)
	}
}

// The server runs with eviction disabled.
func TestFullServerRefusesWritesButKeepsDataAndLease(t *testing.T) {
	t.Parallel()
	mc := startMemcached(t, "-M", "-m", "8")
	st := open(t, Options{}, mc.Addr)
	ctx := context.Background()
	large := func(i, n int) kv.Entry {
		e := entry(fmt.Sprint("k", i), n)
		e.Value = append(e.Value, make([]byte, 4000)...)
		return e
	}
	count := 0
	for ; ; count++ {
		done := make([]kv.Applied, 1)
		err := st.Apply(ctx, []kv.Entry{large(count, 1)}, done)
		if errors.Is(err, kv.ErrFull) {
			if done[0] != (kv.Applied{}) || !strings.Contains(err.Error(), mc.Addr) {
				t.Errorf("Apply = %v, %v; want an empty result and the server's address in the error", done[0], err)
			}
			break
		}
		if err != nil || count > 10_000 {
			t.Fatalf("Apply of entry %d = %v; want success, then ErrFull within 10,000 entries", count, err)
		}
	}
	batch, done := []kv.Entry{}, make([]kv.Applied, 100)
	for i := range done {
		batch = append(batch, large(i, 2))
	}
	if err := st.Apply(ctx, batch, done); !errors.Is(err, kv.ErrFull) {
		t.Errorf("Apply of a batch = %v; want ErrFull", err)
	}
	for i := range count {
		want := large(i, 1)
		if i < len(done) && done[i].Held == at(2) {
			want = large(i, 2)
		}
		expect(t, st, want) // A refused write leaves the old entry intact.
	}
	for size := 10; size < 500; size += 15 { // Also use up the space for items as small as a lease.
		for n, err := 0, error(nil); !errors.Is(err, kv.ErrFull); n++ {
			var batch []kv.Entry
			for i := range 200 {
				e := entry(fmt.Sprintf("small %d %d %d", size, n, i), 1)
				e.Value = append(e.Value, make([]byte, size)...)
				batch = append(batch, e)
			}
			if err = st.Apply(ctx, batch, nil); err != nil && !errors.Is(err, kv.ErrFull) {
				t.Fatal(err)
			}
		}
	}
	for range 3 {
		if err := st.servers[0].checkNow(ctx); err != nil {
			t.Fatalf("the lease of a full server is not renewed: %v", err)
		}
	}
	for i := range 50 {
		if err := st.SaveMeta(ctx, "id", fmt.Append(nil, "me ", i)); err != nil {
			t.Fatal(err)
		}
	}
	// A deletion may be refused, but then Apply must return an error.
	for i := range 100 {
		dead := kv.Entry{Key: large(i, 1).Key, Version: at(3), Deleted: true}
		err := st.Apply(ctx, []kv.Entry{dead}, nil)
		if err != nil && !errors.Is(err, kv.ErrFull) {
			t.Fatal(err)
		}
		if got, gerr := st.Get(ctx, dead.Key, nil); gerr != nil || got.Deleted != (err == nil) {
			t.Errorf("Apply of a tombstone = %v, then Get = version %v, %v; want a tombstone exactly if Apply succeeded",
				err, got.Version, gerr)
		}
	}
	st.Close()
	st = open(t, Options{Namespace: st.opts.Namespace, Waits: neverWaits(t)}, mc.Addr) // Close released the lease.
	if data, err := st.LoadMeta(ctx, "id"); string(data) != "me 49" {
		t.Errorf("LoadMeta = %q, %v; want \"me 49\"", data, err)
	}
}

// It fits even with the longest key and content type.
func TestMaxValueFitsOnTheServerWithTheSmallestLimit(t *testing.T) {
	t.Parallel()
	for size, want := range map[string]int{"512k": 512<<10 - itemOverhead, "1m": 1<<20 - itemOverhead, "2m": 1<<20 - itemOverhead} {
		mc := startMemcached(t, "-I", size, "-m", "256")
		st := open(t, Options{}, mc.Addr, sharedServers(t, 1)[0])
		if st.MaxValue() != want {
			t.Errorf("the largest value is %d bytes with -I %s, want %d", st.MaxValue(), size, want)
		}
		for i := range 6 { // on both servers
			e := kv.Entry{
				Key: bytes.Repeat([]byte{byte(i)}, 1024), Value: bytes.Repeat([]byte{byte(i)}, st.MaxValue()),
				ContentType: strings.Repeat("x", 1024), Version: at(1), Expires: 1 << 62,
			}
			put(t, st, e)
			expect(t, st, e)
		}
	}
}

func TestApplyRefusesOnlyTheOversizedEntryOfABatch(t *testing.T) {
	t.Parallel()
	st := open(t, Options{}, sharedServers(t, 1)...)
	large := entry("b", 2)
	large.Value = make([]byte, st.MaxValue()+1)
	done := make([]kv.Applied, 4)
	err := st.Apply(context.Background(), []kv.Entry{entry("a", 1), entry("b", 1), large, entry("c", 1)}, done)
	if !errors.Is(err, kv.ErrTooLarge) {
		t.Errorf("Apply = %v; want ErrTooLarge", err)
	}
	for i, want := range []kv.Applied{{Held: at(1)}, {Held: at(1)}, {}, {Held: at(1)}} {
		if done[i] != want {
			t.Errorf("done[%d] is %v, want %v", i, done[i], want)
		}
	}
	for _, key := range []string{"a", "b", "c"} {
		expect(t, st, entry(key, 1))
	}
}
