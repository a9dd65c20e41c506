package memorykv

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
)

const testCacheBytes = 2 << 20

type testCache struct {
	*Store
	t       *testing.T
	clock   atomic.Uint64
	removed atomic.Int64
}

func newTestCache(t *testing.T, policy evict.Policy) *testCache {
	t.Helper()
	m, err := New(Options{Partitions: 64, MaxBytes: testCacheBytes, Eviction: policy.String()})
	if err != nil {
		t.Fatal(err)
	}
	c := &testCache{Store: m, t: t}
	m.cache.Enable(&evict.Owner{Now: func() int64 { return 1 }, Removed: func(int, kv.Entry) { c.removed.Add(1) }})
	return c
}

func (c *testCache) put(key string, size int, expires int64) error {
	return c.cache.Admit(context.Background(), []kv.Entry{{Key: []byte(key), Value: make([]byte, size), Expires: expires, Version: kv.Version{Time: c.clock.Add(1)}}}, nil)
}

func (c *testCache) fill(prefix string, keys, size int, expires int64) {
	for i := range keys {
		if err := c.put(fmt.Sprint(prefix, i), size, expires); err != nil {
			c.t.Errorf("put %s%d: %v", prefix, i, err)
			return
		}
	}
}

// read accesses keys and returns how many exist.
func (c *testCache) read(prefix string, keys int) (hits int) {
	for i := range keys {
		key := fmt.Append(nil, prefix, i)
		if _, err := c.Get(c.t.Context(), key, nil); err == nil {
			hits++
		}
		c.cache.Touch(key)
	}
	return hits
}

func TestEvictionMakesRoomForAnyMixOfSizes(t *testing.T) {
	t.Parallel()
	for policy := evict.AllKeysLRU; policy <= evict.VolatileTTL; policy++ {
		c := newTestCache(t, policy)
		var writers sync.WaitGroup
		for _, size := range []int{100, 3000, 5000, testCacheBytes / 4} {
			writers.Go(func() { c.fill(fmt.Sprint(size, "-"), 3*testCacheBytes/size, size, 5000) })
		}
		writers.Wait()
		c.fill("last", testCacheBytes/200, 200, 9000)
		st := c.Stats(1)
		if st.Resident > testCacheBytes || st.Bytes < testCacheBytes*6/10 || st.Keys+c.removed.Load() != int64(c.clock.Load()) ||
			c.cache.Evicted() != c.removed.Load() {
			t.Errorf("%s: %+v after %d writes and %d evictions", policy, st, c.clock.Load(), c.removed.Load())
		}
		if err := c.put("huge", testCacheBytes, 5000); !errors.Is(err, kv.ErrFull) || c.Stats(1).Keys < st.Keys*9/10 {
			t.Errorf("%s: an oversized value returned %v and left %d of %d keys", policy, err, c.Stats(1).Keys, st.Keys)
		}
	}
}

func TestEvictionOrder(t *testing.T) {
	t.Parallel()
	groups := [...]string{"recent", "frequent", "late", "lasting"}
	for policy, want := range map[evict.Policy][len(groups)]int{
		evict.AllKeysLRU:  {50, 0, 0, 0},
		evict.AllKeysLFU:  {50, 50, 0, 0},
		evict.VolatileLRU: {50, 0, 0, 50},
		evict.VolatileTTL: {0, 0, 50, 50},
	} {
		c := newTestCache(t, policy)
		for i, expires := range [...]int64{5000, 5000, 9000, 0} {
			c.fill(groups[i], 50, 500, expires)
		}
		for range 20 {
			c.read("frequent", 50)
		}
		for round := range 40 {
			c.read("recent", 50)
			c.fill(fmt.Sprint(round, "-"), 1000, 500, 6000+int64(round))
		}
		for i, group := range groups {
			if got := c.read(group, 50); got != want[i] {
				t.Errorf("%s kept %d %s keys, want %d", policy, got, group, want[i])
			}
		}
	}
}

func TestVolatileStoreFillsWithKeysWithoutTTL(t *testing.T) {
	t.Parallel()
	c := newTestCache(t, evict.VolatileLRU)
	c.fill("volatile", 5000, 500, 5000)
	if free, total := c.Room(); free < total*3/4 {
		t.Errorf("%d bytes are free although all keys are evictable", free)
	}
	n := 0
	for n < 5000 && c.put(fmt.Sprint("lasting", n), 500, 0) == nil {
		n++
	}
	if free, total := c.Room(); n < 3400 || c.read("lasting", n) != n || free > total/10 {
		t.Errorf("kept %d of %d keys, with %d bytes free", c.read("lasting", n), n, free)
	}
}

func TestEvictedVersionIsRejected(t *testing.T) {
	t.Parallel()
	c := newTestCache(t, evict.AllKeysLRU)
	c.fill("k", 12000, 500, 0)
	var done [1]kv.Applied
	err := c.Apply(t.Context(), []kv.Entry{{Key: []byte("k0"), Version: kv.Version{Time: 1}}}, done[:])
	if err != nil || !evict.IsFloor(done[0].Held) || c.read("k", 1) != 0 {
		t.Errorf("Apply = %+v, %v; want an eviction floor as the held version, and the key still missing", done, err)
	}
}
