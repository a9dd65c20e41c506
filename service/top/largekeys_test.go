package top

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

const testPartitions = 2 * stepPartitions

// fixture is a node's store with a tracker.
type fixture struct {
	*memorykv.Store
	tb      testing.TB
	tracker *LargeKeys
	clock   uint64

	scanTime, peekTime atomic.Int64 // how long each call takes
	scans, peeks       atomic.Int64
	failing            atomic.Bool
}

func newFixture(tb testing.TB) *fixture {
	store, err := memorykv.New(memorykv.Options{Partitions: testPartitions})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = store.Close() })
	f := &fixture{Store: store, tb: tb}
	f.tracker = NewLargeKeys(f, f, testPartitions)
	return f
}

// withEachSource runs a test once with keys that only their writes reveal, and once with keys that only the scan does.
func withEachSource(t *testing.T, test func(t *testing.T, f *fixture, put func(...kv.Entry))) {
	t.Run("writes", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.tracker = NewLargeKeys(f, struct{ kv.Store }{f}, testPartitions) // cannot be scanned
			test(t, f, f.write)
		})
	})
	t.Run("scan", func(t *testing.T) {
		withScan(t, func(t *testing.T, f *fixture) { test(t, f, f.preload) })
	})
}

func withScan(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		done := make(chan error)
		go func() { done <- f.tracker.Run(t.Context()) }()
		t.Cleanup(func() { <-done })
		test(t, f)
	})
}

func (f *fixture) Now() int64 { return time.Now().UnixMilli() }

func (f *fixture) Peek(_ context.Context, key []byte) (kv.Entry, error) {
	f.peeks.Add(1)
	<-time.After(time.Duration(f.peekTime.Load()))
	if f.failing.Load() {
		return kv.Entry{}, kv.ErrUnavailable
	}
	return f.Get(context.Background(), key, nil)
}

func (f *fixture) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	f.scans.Add(1)
	<-time.After(time.Duration(f.scanTime.Load()))
	if f.failing.Load() {
		return kv.ErrUnavailable
	}
	return f.Store.Scan(ctx, partition, from, visit)
}

// preload stores entries behind the tracker's back.
func (f *fixture) preload(entries ...kv.Entry) {
	for i := range entries {
		f.clock++
		entries[i].Version = kv.Version{Time: f.clock, Node: 1}
	}
	if err := f.Apply(context.Background(), entries, nil); err != nil {
		f.tb.Fatal(err)
	}
}

func (f *fixture) write(entries ...kv.Entry) {
	f.preload(entries...)
	f.tracker.Observe(entries)
}

// want checks the largest keys, given as "key=bytes", and returns the share that is scanned.
func (f *fixture) want(prefix string, limit int, want ...string) float64 {
	f.tb.Helper()
	keys, scanned := f.tracker.Largest(context.Background(), []byte(prefix), limit)
	var got []string
	for _, key := range keys {
		got = append(got, fmt.Sprint(key.RawKey(), "=", key.Bytes))
	}
	if !slices.Equal(got, want) {
		f.tb.Errorf("prefix %q: got %q, want %q", prefix, got, want)
	}
	return scanned
}

func text(key string, size int) kv.Entry {
	return kv.Entry{Key: []byte(key), Value: make([]byte, size)}
}

func texts(prefix string, count, size int) (entries []kv.Entry) {
	for i := range count {
		entries = append(entries, text(fmt.Sprint(prefix, i), size))
	}
	return entries
}

func in(id namespace.ID, e kv.Entry) kv.Entry {
	e.Key = id.Key(e.Key)
	return e
}

// paged returns the stub of a collection in pages, and its size.
func paged(tb testing.TB, key string, typ collection.Type, count int) (kv.Entry, int64) {
	c := collection.New(typ)
	for i := range count {
		c.Put(collection.Always, collection.Element{Name: fmt.Appendf(nil, "%05d", i), Value: make([]byte, 100)})
	}
	stub, err := c.Save(fakes.NewPages(collection.Limits{Soft: 1024, Hard: 4096}, 3072))
	_, size, _ := collection.Stat(typ, stub)
	if err != nil || len(stub) > 100 || size < 100*count {
		tb.Fatalf("a stub of %d bytes for %d: %v", len(stub), size, err)
	}
	return kv.Entry{Key: []byte(key), Value: stub, ContentType: typ.ContentType()}, int64(size)
}

func claimed(e kv.Entry) kv.Entry { return (&claim.Claim{ID: claim.ID{Epoch: 1}, Entry: e}).Stored() }

func TestDescribesEachStoredForm(t *testing.T) {
	t.Parallel()
	withEachSource(t, func(t *testing.T, f *fixture, put func(...kv.Entry)) {
		hash, hashBytes := paged(t, "hash", collection.Hash, 900)
		events, streamBytes := paged(t, "claimed", collection.Stream, 601)
		freed, freedBytes := paged(t, "released", collection.Hash, 300)
		released := *claim.Released(&freed)
		released.Key = freed.Key
		list, err := collection.Encode(collection.List, []collection.Element{{Name: make([]byte, 9000)}, {}})
		if err != nil {
			t.Fatal(err)
		}
		put(in(15, hash), claimed(events), released, text("\xff\xff", 5000),
			kv.Entry{Key: []byte("list"), Value: list, ContentType: collection.List.ContentType()},
			kv.Entry{Key: []byte("like a stub"), Value: bytes.Repeat([]byte{2}, 6000)})
		for i := range 4 * testPartitions { // so that each partition has some
			put(in(namespace.Internal, text(fmt.Sprint("page", i), 7000)))
		}
		want := []client.LargeKey{
			{KeyName: client.KeyName{DB: 15, Key: "hash"}, Type: "hash", Bytes: hashBytes, Elements: 900},
			{KeyName: client.KeyName{Key: "claimed"}, Type: "stream", Bytes: streamBytes},
			{KeyName: client.KeyName{Key: "released"}, Type: "hash", Bytes: freedBytes, Elements: 300},
			{KeyName: client.KeyName{Key: "list"}, Type: "list", Bytes: int64(len(list)), Elements: 2},
			{KeyName: client.KeyName{Key: "like a stub"}, Type: "string", Bytes: 6000},
			{KeyName: client.KeyName{KeyB64: []byte("\xff\xff")}, Type: "string", Bytes: 5000},
		}
		if got, _ := f.tracker.Largest(t.Context(), nil, 10); !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	})
}

func TestSmallKeysAreNotLarge(t *testing.T) {
	t.Parallel()
	withEachSource(t, func(_ *testing.T, f *fixture, put func(...kv.Entry)) {
		put(text("empty", 0), text("byte", 1), text("below", 4095), text("large", 4096))
		f.want("", 10, "large=4096")
	})
}

func TestCountsOnlyWhatClientsSee(t *testing.T) {
	t.Parallel()
	withEachSource(t, func(t *testing.T, f *fixture, put func(...kv.Entry)) {
		value := make([]byte, 5000)
		save := func(key string, c *collection.Collection, inlineBytes int) kv.Entry {
			saved, err := c.Save(fakes.NewPages(collection.Limits{Soft: inlineBytes, Hard: inlineBytes}, 0))
			if err != nil {
				t.Fatal(err)
			}
			return kv.Entry{Key: []byte(key), Value: saved, ContentType: c.Type().ContentType()}
		}
		for key, inlineBytes := range map[string]int{"inline hash": 1 << 20, "paged hash": 6000} {
			hash := collection.New(collection.Hash)
			hash.Put(collection.Always,
				collection.Element{Name: []byte("expiring"), Value: value, Expires: f.Now() + 1000},
				collection.Element{Name: []byte("permanent"), Value: value})
			put(save(key, &hash, inlineBytes))
		}
		records := collection.New(collection.Stream)
		s := stream.Open(&records)
		s.Add(stream.NewEntry(stream.ID{Millis: 1}, [][]byte{value, value}))
		s.Put(stream.Group{Name: []byte("group")})
		s.Flush()
		put(save("stream", &records, 1<<20))

		want := func(elements map[string]int64) {
			t.Helper()
			keys, _ := f.tracker.Largest(t.Context(), nil, 10)
			got := map[string]int64{}
			for _, key := range keys {
				got[key.Key] = key.Elements
			}
			if !reflect.DeepEqual(got, elements) {
				t.Errorf("got %v, want %v", got, elements)
			}
		}
		want(map[string]int64{"inline hash": 2, "paged hash": 2, "stream": 1})
		<-time.After(time.Second)
		want(map[string]int64{"inline hash": 1, "paged hash": 0, "stream": 1})
	})
}

func TestReportsNothingStale(t *testing.T) {
	t.Parallel()
	withEachSource(t, func(t *testing.T, f *fixture, put func(...kv.Entry)) {
		expiring, held := text("expiring", 80_000), text("held", 70_000)
		expiring.Expires, held.Expires = f.Now()+1000, f.Now()+1000
		put(text("deleted", 90_000), expiring, claimed(held), text("shrunk", 60_000), text("tiny", 55_000), text("popped", 50_000), text("kept", 5000))
		f.want("", 2, "deleted=90000", "expiring=80000")

		put(kv.Entry{Key: []byte("deleted"), Deleted: true}, text("shrunk", 4500), text("tiny", 10), claimed(kv.Entry{Key: []byte("popped"), Deleted: true}))
		<-time.After(time.Second)
		f.want("", 1, "kept=5000")
		f.want("", 10, "kept=5000", "shrunk=4500")
		f.want("", 0)

		f.peeks.Store(0)
		f.want("", 1, "kept=5000")
		if f.peeks.Load() != 1 {
			t.Errorf("%d reads for one key: stale candidates were kept", f.peeks.Load())
		}
	})
}

func TestPrefixGetsItsOwnLargest(t *testing.T) {
	t.Parallel()
	withEachSource(t, func(_ *testing.T, f *fixture, put func(...kv.Entry)) {
		put(text("shop:a", 5000), in(3, text("shop:b", 6000)), text("sho", 7000))
		put(texts("other", 2*rankedKeys, 10_000)...)
		put(text("largest", 20_000))
		f.want("", 1, "largest=20000")
		f.want("shop:", 10, "shop:b=6000", "shop:a=5000")
	})
}

func TestSlowOrFailingStoreDelaysNoAnswer(t *testing.T) {
	t.Parallel()
	withScan(t, func(t *testing.T, f *fixture) {
		f.write(text("a", 9000), text("b", 5000))
		f.failing.Store(true)
		if scanned := f.want("", 10); scanned != 0 {
			t.Errorf("scanned %v of a failing store", scanned)
		}
		f.failing.Store(false)
		f.peekTime.Store(int64(stepTimeout * 3 / 4))
		began := time.Now()
		f.want("", 10, "a=9000")
		if time.Since(began) != 2*stepTimeout {
			t.Errorf("took %v of simulated time", time.Since(began))
		}
		f.peekTime.Store(0)
		<-time.After(retryDelay)
		if scanned := f.want("", 10, "a=9000", "b=5000"); scanned != 1 {
			t.Errorf("scanned %v after the store has recovered", scanned)
		}
	})
}

// BenchmarkApplied measures what a write to the store pays.
func BenchmarkApplied(b *testing.B) {
	for _, size := range []int{100, minLargeKeyBytes} {
		b.Run(fmt.Sprint(size, "B"), func(b *testing.B) {
			tracker := NewLargeKeys(nil, nil, 1)
			entries := texts(strings.Repeat("k", 16), 1024, size)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				tracker.Observe(entries[i%1024:][:1])
			}
		})
	}
}
