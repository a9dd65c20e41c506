package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
	"github.com/thunderdb/thunderdb/node/internal/retention"
)

// crowdedKeys is the size of partition 0 in a crowdedCluster.
const crowdedKeys = 8000

// visitCountingDisk is a disk store that counts the entries that are scanned, and those that its index lists.
type visitCountingDisk struct {
	*pebblekv.Store
	derived.Index
	scanned, listed *atomic.Int64
}

func countVisits(count *atomic.Int64, visit func(*kv.Entry) bool) func(*kv.Entry) bool {
	return func(e *kv.Entry) bool {
		count.Add(1)
		return visit(e)
	}
}

func (d *visitCountingDisk) ChangeIndex() derived.Index {
	if d.Index == nil {
		return nil
	}
	return d
}

func (d *visitCountingDisk) Scan(ctx context.Context, p int, from []byte, visit func(*kv.Entry) bool) error {
	return d.ScanRange(ctx, p, from, nil, visit)
}

func (d *visitCountingDisk) ScanRange(ctx context.Context, p int, from, end []byte, visit func(*kv.Entry) bool) error {
	return d.Store.ScanRange(ctx, p, from, end, countVisits(d.scanned, visit))
}

func (d *visitCountingDisk) ScanSince(ctx context.Context, p int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	return d.Index.ScanSince(ctx, p, from, end, since, countVisits(d.listed, visit))
}

// crowdedCluster is three replicas on disk, with one large partition.
type crowdedCluster struct {
	*cluster
	disks           []*visitCountingDisk
	keys            [][]byte
	began           time.Time
	scanned, listed atomic.Int64
}

// newCrowdedCluster returns a stopped cluster whose keys were written some time ago.
func newCrowdedCluster(t *testing.T, age time.Duration) *crowdedCluster {
	t.Helper()
	c := &crowdedCluster{cluster: newReplicated(t, 0, 3), began: time.Now()}
	for range 3 {
		store, err := pebblekv.Open(t.TempDir(), pebblekv.Options{Partitions: testPartitions})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = store.Close() })
		c.disks = append(c.disks, &visitCountingDisk{Store: store, Index: derived.IndexOf(store), scanned: &c.scanned, listed: &c.listed})
	}
	t.Cleanup(c.stopAll) // before the stores close
	c.startAll()
	c.stopAll()
	for i := 0; len(c.keys) < crowdedKeys; i++ {
		if key := fmt.Append(nil, "k", i); kv.Partition(key, testPartitions) == 0 {
			c.keys = append(c.keys, key)
		}
	}
	c.plant(c.disks, c.keys, age, kv.Entry{Value: []byte("loaded")})
	c.scanned.Store(0)
	return c
}

func (c *crowdedCluster) startAll() {
	for i, disk := range c.disks {
		c.startOver(fmt.Sprint("n", i+1), disk)
	}
	c.awaitRing(len(c.disks))
}

// plant writes to stores directly, which leaves no hints.
func (c *crowdedCluster) plant(disks []*visitCountingDisk, keys [][]byte, age time.Duration, e kv.Entry) {
	e.Version = kv.Version{Time: kv.Reading(c.began.Add(-age).UnixMilli()), Node: 7}
	entries := slices.Repeat([]kv.Entry{e}, len(keys))
	for i := range entries {
		entries[i].Key = keys[i]
	}
	for _, disk := range disks {
		if err := disk.Apply(c.t.Context(), entries, nil); err != nil {
			c.t.Fatal(err)
		}
	}
}

// keepWriting overwrites a few keys until stop is called.
func (c *crowdedCluster) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var writers sync.WaitGroup
	for i, n := range c.nodes() {
		writers.Go(func() {
			for ctx.Err() == nil {
				n.Do(ctx, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: c.keys[crowdedKeys-1-i], Value: []byte("hot")}}, nil)
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
	}
}

// awaitRound waits until each node has completed a new round of repair without errors.
func (c *crowdedCluster) awaitRound() {
	began := time.Now()
	for _, n := range c.nodes() {
		c.await(func() bool {
			n.upkeep.Wake()
			stats, _ := n.upkeep.Repairs()
			return stats.Sound.After(began)
		})
	}
}

func (c *crowdedCluster) wantOnAllDisks(keys [][]byte, value string) {
	c.t.Helper()
	for i, disk := range c.disks {
		for _, key := range keys {
			if e, err := disk.Get(c.t.Context(), key, nil); err != nil || string(e.Value) != value {
				c.t.Fatalf("n%d has %s = %q, %v; want %q", i+1, key, e.Value, err, value)
			}
		}
	}
}

func (c *crowdedCluster) wantNoWalk() {
	c.t.Helper()
	if scanned := c.scanned.Load(); scanned >= crowdedKeys/10 {
		c.t.Errorf("%d entries were scanned", scanned)
	}
}

func TestCatchUpAfterALoadWalksNothing(t *testing.T) {
	t.Parallel()
	c := newCrowdedCluster(t, 30*time.Second)
	missed := c.keys[:50]
	c.plant(c.disks[:2], missed, 20*time.Second, kv.Entry{Value: []byte("missed")})
	c.startAll()
	c.awaitRound()
	c.wantOnAllDisks(missed, "missed")
	t.Logf("listed %d entries", c.listed.Load())
	if listed := c.listed.Load(); listed >= crowdedKeys {
		t.Errorf("%d entries were listed for %d missed writes", listed, len(missed))
	}
	defer c.keepWriting()()
	for range 5 {
		c.awaitRound()
	}
	c.wantNoWalk()
}

func TestOldDifferenceIsWalkedOnce(t *testing.T) {
	t.Parallel()
	c := newCrowdedCluster(t, 200*time.Hour)
	c.plant(c.disks[:2], c.keys[:1], 199*time.Hour, kv.Entry{Value: []byte("missed")})
	c.startAll()
	defer c.keepWriting()()
	c.awaitRound()
	c.wantOnAllDisks(c.keys[:1], "missed")
	if walks := c.scanned.Load() / crowdedKeys; walks != 2 {
		t.Errorf("the partition was scanned %d times, want once on each of two replicas", walks)
	}
}

func TestReplicaWithoutAnIndexCatchesUp(t *testing.T) {
	t.Parallel()
	c := newCrowdedCluster(t, time.Hour)
	c.disks[2].Index = nil
	c.plant(c.disks[:2], c.keys[:5], time.Minute, kv.Entry{Value: []byte("missed")})
	c.startAll()
	c.awaitRound()
	c.wantOnAllDisks(c.keys[:5], "missed")
}

func TestCollectionUnderWritesWalksNothing(t *testing.T) {
	t.Parallel()
	const age = retention.MaxGrace + time.Hour
	c := newCrowdedCluster(t, 2*age)
	c.plant(c.disks, c.keys[:100], age, kv.Entry{Deleted: true})
	c.plant(c.disks, c.keys[100:200], age, kv.Entry{Value: []byte("expired"), Expires: c.began.Add(-age).UnixMilli()})
	c.plant(c.disks, c.keys[200:201], -10*time.Minute, kv.Entry{Deleted: true}) // It is too new to be collected.
	c.startAll()
	defer c.keepWriting()()
	c.await(func() bool {
		for _, n := range c.nodes() {
			if err := c.collectOn(n); err != nil {
				t.Fatal(err)
			}
		}
		return !slices.ContainsFunc(c.disks, func(disk *visitCountingDisk) bool {
			held, _ := derived.SummariesOf(disk).Summary(0)
			return held.Entries != crowdedKeys-200
		})
	})
	c.wantNoWalk()
}
