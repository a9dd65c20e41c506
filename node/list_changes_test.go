package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// indexedStore is a disk store that counts the entries that its index supplies.
type indexedStore struct {
	*pebblekv.Store
	supplied *atomic.Int64
}

func (s indexedStore) ChangeIndex() derived.Index {
	return countingIndex{derived.IndexOf(s.Store), s.supplied}
}

type countingIndex struct {
	derived.Index
	supplied *atomic.Int64
}

func (x countingIndex) counting(visit func(*kv.Entry) bool) func(*kv.Entry) bool {
	return func(e *kv.Entry) bool {
		x.supplied.Add(1)
		return visit(e)
	}
}

func (x countingIndex) ScanSince(ctx context.Context, p int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	return x.Index.ScanSince(ctx, p, from, end, since, x.counting(visit))
}

func (x countingIndex) ScanSinceOrVolatile(ctx context.Context, p int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	return x.Index.ScanSinceOrVolatile(ctx, p, from, end, since, x.counting(visit))
}

// changingCluster has disk stores, and compares its listings of changes with scans of those stores.
type changingCluster struct {
	*cluster
	random   *rand.Rand
	fs       vfs.FS
	stores   map[string]*pebblekv.Store
	supplied atomic.Int64
	// times are those since which changes are compared.
	times []int64
}

func (c *changingCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *changingCluster) open(name string) {
	store, err := pebblekv.Open(name, pebblekv.Options{Partitions: testPartitions, FS: c.fs, CacheBytes: 1 << 20, MemTableBytes: 1 << 20})
	c.check(err)
	c.stores[name] = store
	c.startOver(name, indexedStore{store, &c.supplied})
}

func (c *changingCluster) close(name string) {
	c.kill(name)
	c.check(c.stores[name].Close())
	delete(c.stores, name)
}

func (c *changingCluster) mutate() {
	n := c.node("n1")
	c.times = append(c.times, n.Now().UnixMilli())
	for range 60 {
		op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Appendf(nil, "k%d", c.random.IntN(400))}}
		switch c.random.IntN(5) {
		case 0:
			op.Verb = kv.Delete
		case 1:
			op.Expires = n.Now().UnixMilli() + (20 * time.Minute).Milliseconds()
		default:
			op.Value = fmt.Append(nil, c.random.Int())
		}
		c.await(func() bool { return n.Do(c.t.Context(), &op, nil).Err == nil })
	}
}

// walk returns the stored entries, once all replicas of each have it.
func (c *changingCluster) walk() (all map[string]kv.Entry) {
	c.await(func() bool {
		all = map[string]kv.Entry{}
		copies := 0
		same := true
		r := c.node("n1").Ring()
		for p := range testPartitions {
			for _, at := range r.Replicas(p) {
				c.check(c.stores[r.Members()[at].Name].Scan(c.t.Context(), p, nil, func(e *kv.Entry) bool {
					other, found := all[string(e.Key)]
					same = same && (!found || other.Version == e.Version)
					all[string(e.Key)] = kv.Entry{Value: bytes.Clone(e.Value), Version: e.Version, Expires: e.Expires, Deleted: e.Deleted}
					copies++
					return true
				}))
			}
		}
		if same && copies == c.replicas*len(all) {
			return true
		}
		for _, n := range c.nodes() {
			n.upkeep.Wake()
		}
		return false
	})
	return all
}

func describeAt(e *kv.Entry, now int64) string {
	if !e.Live(now) {
		return fmt.Sprint(e.Version, " deleted")
	}
	return fmt.Sprint(e.Version, " ", string(e.Value), " ", e.Expires)
}

// compare checks incremental exports and the listings of watches, each through a random node.
func (c *changingCluster) compare(after string) {
	c.t.Helper()
	stored := c.walk()
	now := c.node("n1").Now().UnixMilli()
	supplied := c.supplied.Load()
	wantListing := func(req ListRequest, selects func(*kv.Entry) bool) {
		want := map[string]string{}
		for key, e := range stored {
			if selects(&e) {
				want[key] = describeAt(&e, now)
			}
		}
		if got := c.listAll(req, now); !maps.Equal(got, want) {
			c.t.Fatalf("after %s, %+v lists\n%v\nand the stores have\n%v", after, req, got, want)
		}
	}
	wantListing(ListRequest{Since: derived.OnlyVolatile, Expiring: true}, func(e *kv.Entry) bool { return e.Live(now) && e.Expires != 0 })
	for _, since := range c.times {
		changed := func(e *kv.Entry) bool { return e.Version.Time >= kv.Reading(since) }
		if since <= now {
			wantListing(ListRequest{Since: since}, changed)
			wantListing(ListRequest{Since: since, Expiring: true}, func(e *kv.Entry) bool { return changed(e) || e.Expires >= since })
		}
	}
	if c.supplied.Load() == supplied {
		c.t.Errorf("after %s, no index was used", after)
	}
}

func (c *changingCluster) listAll(req ListRequest, now int64) map[string]string {
	nodes := c.nodes()
	req.Values = true
	req.Limit = 100
	req.Bytes = 2000
	got := map[string]string{}
	for {
		page, err := nodes[c.random.IntN(len(nodes))].List(c.t.Context(), req)
		c.check(err)
		for _, e := range page.Entries {
			got[string(e.Key)] += describeAt(&e.Entry, now)
		}
		if page.Complete {
			return got
		}
		req.Cursor = page.Cursor
	}
}

// arriveLate gives one replica entries with old versions, which repair must take to the others.
func (c *changingCluster) arriveLate() {
	r := c.node("n1").Ring()
	for i, since := range c.times {
		for _, at := range []uint64{kv.Reading(since) - 1, kv.Reading(since)} {
			key := fmt.Append(nil, "late", len(c.times), i, at)
			c.check(c.give(c.node(r.Members()[r.Owner(key)].Name), kv.Entry{Key: key, Version: kv.Version{Time: at, Node: 7}}))
		}
	}
}

func TestIndexedChangesEqualTheWalk(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for repairs and a rebalance")
	}
	t.Parallel()
	c := &changingCluster{cluster: newReplicated(t, 0, 3), random: rand.New(rand.NewPCG(1, 2)), fs: vfs.NewMem(), stores: map[string]*pebblekv.Store{}}
	defer func() {
		for name := range c.stores {
			c.close(name)
		}
	}()
	for _, name := range []string{"n1", "n2", "n3"} {
		c.open(name)
	}
	c.awaitRing(3)
	c.listAll(ListRequest{Retain: true}, 0)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"writes", c.mutate},
		{"a clock step and expiries", func() { c.advance(30 * time.Minute) }},
		{"late arrivals", c.arriveLate},
		{"an outage", func() {
			c.close("n3")
			c.mutate()
			c.open("n3")
			c.awaitRing(3)
		}},
		{"a join", func() {
			c.open("n4")
			c.mutate()
			c.awaitRing(4)
			c.arriveLate()
		}},
		{"a clock step back", func() { c.advance(-2 * time.Second) }},
		{"a flush", func() {
			n := c.node("n2")
			c.check(n.Flush(t.Context(), 0))
			if _, err := n.List(t.Context(), ListRequest{Limit: 1, Since: c.times[0]}); !errors.Is(err, ErrSince) {
				t.Errorf("changes across a flush: %v", err)
			}
			c.listAll(ListRequest{Since: derived.OnlyVolatile, Expiring: true}, 0)
			c.times = nil
			c.advance(30 * time.Minute)
			c.await(func() bool { return len(c.walk()) == 0 })
		}},
	} {
		step.run()
		c.mutate()
		c.compare(step.name)
	}
}

// A page counts the entries that it examines, so a short limit shows whether unchanged ones were read.
func TestScanReadsUnchangedEntriesOnlyWithoutAnIndex(t *testing.T) {
	t.Parallel()
	memory, err := memorykv.New(memorykv.Options{Partitions: testPartitions})
	if err != nil {
		t.Fatal(err)
	}
	var coveredCalls atomic.Int64
	c := newCluster(t, 0)
	n := c.startOver("n1", struct {
		*memorykv.Store
		fakes.Index
	}{memory, fakes.Index{Scanner: memory, Coverage: func() (uint64, bool) { return 0, coveredCalls.Add(-1) >= 0 }}})
	c.awaitRing(1)
	const unchanged, changed = 1000, 100
	since := c.mustDo(n, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("ttl"), Expires: n.Now().UnixMilli() + time.Hour.Milliseconds()}}).Entry.Version.Time
	for i := range unchanged + changed {
		if written := c.put(n, fmt.Sprint(i), "v"); i == unchanged {
			since = written.Entry.Version.Time
		}
	}
	for want, req := range map[int]peer.ScanRequest{changed: {Since: since}, changed + 1: {Prefix: derived.VolatileHint(since), Ranges: kv.Ranges{{}}}} {
		req.Ring = n.keeper.State().Version()
		req.Read = req.Ring
		req.Until = testPartitions
		req.Bytes = peer.MaxPage
		for calls := range int64(20) { // The index fails after that many steps, or with 0 never.
			coveredCalls.Store(calls)
			req.Limit = 2 * unchanged
			if calls == 0 {
				coveredCalls.Store(1 << 30)
				req.Limit = want
			}
			synctest.Test(t, func(t *testing.T) { // Time stands still, so only the limit ends a page.
				page, err := n.replica.Scan(t.Context(), req)
				if err != nil || len(page.Entries) != want || page.NextPartition != testPartitions {
					t.Errorf("%d calls: %d entries up to partition %d, want %d: %v", calls, len(page.Entries), page.NextPartition, want, err)
				}
			})
		}
	}
}
