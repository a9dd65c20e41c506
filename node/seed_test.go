package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/health"
)

// seedOf returns a seed of key=value pairs, which are also its ID. Its Read ends with err.
func seedOf(t testing.TB, pairs string, err error) Seed {
	return Seed{ID: pairs, Check: counted(len(strings.Fields(pairs))), Report: func(f Failure) { t.Error(f.Err) }, Read: func(add func(Record) error) error {
		for pair := range strings.FieldsSeq(pairs) {
			key, value, _ := strings.Cut(pair, "=")
			if err := add(Record{Key: []byte(key), Value: []byte(value)}); err != nil {
				return err
			}
		}
		return err
	}}
}

// counted returns the Check of a seed with a number of valid records.
func counted(records int) func() (int64, error) {
	return func() (int64, error) { return int64(records), nil }
}

func TestConcurrentNodesLoadSeedOnce(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	var stored atomic.Int64
	var loading sync.WaitGroup
	for _, n := range c.nodes() {
		loading.Go(func() {
			result, err := n.LoadOnce(t.Context(), seedOf(t, "a=1 b=2", nil))
			if err != nil {
				t.Error(err)
			}
			stored.Add(result.Stored)
		})
	}
	loading.Wait()
	if stored.Load() != 2 {
		t.Errorf("stored %d records, want 2", stored.Load())
	}
}

var errInterrupted = errors.New("interrupted")

func (c *cluster) loadSeed(n *Node, pairs string) SeedResult {
	c.t.Helper()
	result, err := n.LoadOnce(c.t.Context(), seedOf(c.t, pairs, nil))
	if err != nil {
		c.t.Fatal(err)
	}
	return result
}

// interruptSeed stores only the head of a seed.
func (c *cluster) interruptSeed(n *Node, head, tail string) {
	c.t.Helper()
	seed := seedOf(c.t, head, errInterrupted)
	seed.ID = head + tail
	if _, err := n.LoadOnce(c.t.Context(), seed); !errors.Is(err, errInterrupted) {
		c.t.Fatal(err)
	}
}

func (c *cluster) wantOutcome(n *Node, want datafile.Outcome) {
	c.t.Helper()
	got := datafile.Loaded
	if report := n.dataFile.Report(); report != nil {
		got = report.Outcome
	}
	if got != want {
		c.t.Errorf("the file of %s is %q, want %q", n.Name(), got, want)
	}
}

// wantPairs checks key=value pairs, in which an empty value stands for a missing key.
func (c *cluster) wantPairs(pairs string) {
	c.t.Helper()
	for pair := range strings.FieldsSeq(pairs) {
		key, want, _ := strings.Cut(pair, "=")
		if got, err := c.get(c.nodes()[0], key); got != want || err != nil && !errors.Is(err, kv.ErrNotFound) {
			c.t.Errorf("%s is %q, %v; want %q", key, got, err, want)
		}
	}
}

func (c *cluster) deleteKey(key string) {
	c.t.Helper()
	c.mustDo(c.nodes()[0], &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}})
}

// withOneAndThreeNodes runs a test on both paths of a write.
func withOneAndThreeNodes(t *testing.T, test func(c *cluster, n *Node)) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			c := newReplicated(t, size, size)
			test(c, c.node("n1"))
		})
	}
}

func TestFirstSeedKeepsEarlierWrites(t *testing.T) {
	t.Parallel()
	withOneAndThreeNodes(t, func(c *cluster, n *Node) {
		c.put(n, "changed", "client")
		c.put(n, "deleted", "client")
		c.deleteKey("deleted")
		c.mustDo(n, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("expired"), Expires: c.now().Add(time.Second).UnixMilli()}})
		c.advance(time.Minute) // The writes are then older than the seed's versions.
		c.loadSeed(n, "twice=1 changed=file deleted=file expired=file rest=file twice=2")
		c.wantPairs("changed=client deleted= expired= rest=file twice=2")
		c.wantOutcome(n, datafile.Loaded)
	})
}

func TestSeedOfAnEmptyClusterKeepsConcurrentWrites(t *testing.T) {
	t.Parallel()
	withOneAndThreeNodes(t, func(c *cluster, n *Node) {
		seed := seedOf(c.t, "twice=1 changed=file deleted=file rest=file twice=2", nil)
		read := seed.Read
		seed.Read = func(add func(Record) error) error {
			c.put(n, "changed", "client")
			c.deleteKey("deleted")
			return read(add)
		}
		if result, err := n.LoadOnce(c.t.Context(), seed); err != nil || result.Stored != 3 {
			c.t.Errorf("got %+v, %v", result, err)
		}
		c.wantPairs("changed=client deleted= rest=file twice=2")
		c.wantOutcome(n, datafile.Loaded)
	})
}

func TestInterruptedSeedContinuesOnAnyNode(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	const head, tail = "changed=file deleted=file twice=1 ", "ahead=file rest=file twice=2"
	c.interruptSeed(c.node("n1"), head, tail)
	c.put(c.node("n1"), "changed", "client")
	c.put(c.node("n1"), "ahead", "client")
	c.deleteKey("deleted")
	c.loadSeed(c.node("n2"), head+tail)
	c.wantPairs("changed=client deleted= ahead=client rest=file twice=2")
	if result := c.loadSeed(c.node("n1"), "edited=file"); !result.Skipped {
		t.Errorf("an edited file was loaded after another node had finished: %+v", result)
	}
}

func TestStatusWarnsOfAnInterruptedSeedUntilItIsFinished(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	warns := func() bool {
		status, _ := c.node("n2").Status(t.Context())
		return slices.ContainsFunc(status.Problems, func(p health.Problem) bool { return p.Kind == problemkind.DataNotLoaded })
	}
	c.interruptSeed(c.node("n1"), "a=1 ", "b=2")
	c.await(warns)
	c.loadSeed(c.node("n3"), "a=1 b=2")
	c.await(func() bool { return !warns() })
}

func TestInterruptedSeedContinuesWithAnEditedFile(t *testing.T) {
	t.Parallel()
	withOneAndThreeNodes(t, func(c *cluster, n *Node) {
		const head, tail = "changed=old deleted=old edited=old ", "rest=old"
		c.interruptSeed(n, head, tail)
		c.put(n, "changed", "client")
		c.deleteKey("deleted")
		c.loadSeed(n, "edited=new changed=new deleted=new rest=new")
		if started := n.seeds.Unfinished(); started != 0 {
			c.t.Errorf("a load that started at %d still keeps tombstones", started)
		}
		c.loadSeed(n, head+tail)
		c.wantOutcome(n, datafile.Skipped)
		c.wantPairs("changed=client deleted= edited=new rest=new")
	})
}

func TestNodesThatStartTogetherLoadAllTheirSeeds(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 5, 3)
	c.node("n2").dataFile.Announce("") // It is still reading its file.
	silent := c.node("n3").store
	c.kill("n3")
	c.loadSeed(c.node("n1"), "a=1")
	if c.node("n1").seeds.Unfinished() == 0 {
		t.Error("no tombstones are kept for the other files")
	}
	c.loadSeed(c.node("n2"), "b=2")
	c.prepare = func(n *Node) { n.dataFile.Announce("") }
	n3 := c.startOver("n3", silent)
	c.await(func() bool { return n3.Ready() == nil })
	c.loadSeed(n3, "c=3")

	// Each has had its turn, and n4 had no file.
	for _, name := range []string{"n1", "n2", "n3", "n4"} {
		c.loadSeed(c.node(name), "late="+name)
		c.wantOutcome(c.node(name), datafile.Skipped)
	}
	c.wantPairs("a=1 b=2 c=3 late=")
}

func TestSeedReportsKeysThatMayHaveBeenFlushed(t *testing.T) {
	t.Parallel()
	withOneAndThreeNodes(t, func(c *cluster, n *Node) {
		c.await(func() bool { return n.Ready() == nil })
		if err := n.flusher.Flush(c.t.Context(), 0); err != nil {
			c.t.Fatal(err)
		}
		c.advance(time.Minute)
		for range 2 {
			result, err := n.LoadOnce(c.t.Context(), seedOf(c.t, "flushed=file", nil))
			if result.Failed != 1 || !errors.Is(err, datafile.ErrIncomplete) {
				c.t.Errorf("got %+v, %v", result, err)
			}
		}
		c.wantPairs("flushed=")
	})
}

// withPrelude returns a seed that calls before once its load has begun.
func withPrelude(seed Seed, before func()) Seed {
	read := seed.Read
	seed.Read = func(add func(Record) error) error {
		before()
		return read(add)
	}
	return seed
}

func TestSeedReportsAFlushDuringItsLoad(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		db     int
		result SeedResult
		pairs  string
		err    error
	}{
		"its database":     {0, SeedResult{Failed: 2}, "a= b=", datafile.ErrIncomplete},
		"another database": {1, SeedResult{Stored: 2}, "a=1 b=2", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withOneAndThreeNodes(t, func(c *cluster, n *Node) {
				c.await(func() bool { return n.Ready() == nil })
				seed := withPrelude(seedOf(c.t, "a=1 b=2", nil), func() {
					if err := n.flusher.Flush(c.t.Context(), test.db); err != nil {
						c.t.Error(err)
					}
				})
				if result, err := n.LoadOnce(c.t.Context(), seed); !errors.Is(err, test.err) || result != test.result {
					c.t.Errorf("got %+v, %v", result, err)
				}
				c.wantPairs(test.pairs)
			})
		})
	}
}

func TestSeedWithoutRecordsFinishesNothing(t *testing.T) {
	t.Parallel()
	withOneAndThreeNodes(t, func(c *cluster, n *Node) {
		const empty = " "
		for range 2 {
			c.loadSeed(n, empty)
			c.wantOutcome(n, datafile.Loaded)
		}
		if started := n.seeds.Unfinished(); started != 0 {
			c.t.Errorf("a load that started at %d still keeps tombstones", started)
		}
		c.loadSeed(n, "a=1")
		c.wantPairs("a=1")
		c.loadSeed(n, empty)
		c.wantOutcome(n, datafile.Loaded)
	})
}

// A cache has space for a quarter of cacheRecords values of cacheValue bytes.
const (
	cacheRecords = 2000
	cacheValue   = 4 << 10
)

// newCaches returns a cluster whose stores evict, with a replica of each key on every node.
func newCaches(t *testing.T, size int, policy string) *cluster {
	c := &cluster{t: t, replicas: size, spots: map[string]*spot{}, wake: map[chan struct{}]bool{}}
	t.Cleanup(c.stopAll)
	for i := range size {
		store, err := memorykv.New(memorykv.Options{Partitions: testPartitions, MaxBytes: cacheRecords * cacheValue / 4, Eviction: policy})
		if err != nil {
			t.Fatal(err)
		}
		c.startOver(fmt.Sprintf("n%d", i+1), store)
	}
	c.awaitRing(size)
	for _, n := range c.nodes() {
		c.await(func() bool { return n.Ready() == nil })
		n.replica.AllowEviction(true)
	}
	return c
}

// withCaches is withOneAndThreeNodes for stores that evict.
func withCaches(t *testing.T, policy string, test func(c *cluster, n *Node)) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			c := newCaches(t, size, policy)
			test(c, c.node("n1"))
		})
	}
}

// oversizedSeed returns a seed that does not fit into a cache. Its values expire, except those of the keys in last.
func (c *cluster) oversizedSeed(last ...string) Seed {
	return Seed{ID: "oversized", Check: counted(cacheRecords + len(last)), Report: func(f Failure) { c.t.Error(f.Err) }, Read: func(add func(Record) error) error {
		var err error
		for i := range cacheRecords {
			record := Record{Key: fmt.Append(nil, "file", i), Value: make([]byte, cacheValue), Expires: c.now().Add(time.Hour).UnixMilli()}
			err = errors.Join(err, add(record))
		}
		for _, key := range last {
			err = errors.Join(err, add(Record{Key: []byte(key), Value: []byte("file")}))
		}
		return err
	}}
}

// overflowCache writes expiring values until the cache has evicted most of them.
func (c *cluster) overflowCache(n *Node) {
	for i := range cacheRecords {
		e := kv.Entry{Key: fmt.Append(nil, "client", i), Value: make([]byte, cacheValue), Expires: c.now().Add(time.Hour).UnixMilli()}
		c.mustDo(n, &kv.Op{Verb: kv.Put, Entry: e})
	}
}

func TestSeedLargerThanACacheIsStored(t *testing.T) {
	t.Parallel()
	withCaches(t, "volatile-lru", func(c *cluster, n *Node) {
		if result, err := n.LoadOnce(c.t.Context(), c.oversizedSeed("kept")); err != nil || result != (SeedResult{Stored: cacheRecords + 1}) {
			c.t.Errorf("got %+v, %v", result, err)
		}
		c.wantPairs("kept=file")
		c.wantOutcome(n, datafile.Loaded)
	})
}

func TestSeedRestoresNoKeyWhoseTombstoneItEvicts(t *testing.T) {
	t.Parallel()
	withCaches(t, "allkeys-lru", func(c *cluster, n *Node) {
		var deleted []string
		for i := range 200 {
			deleted = append(deleted, fmt.Sprint("deleted", i))
		}
		seed := withPrelude(c.oversizedSeed(deleted...), func() {
			for _, key := range deleted {
				c.deleteKey(key)
			}
		})
		if result, err := n.LoadOnce(c.t.Context(), seed); err != nil || result.Failed != 0 {
			c.t.Errorf("got %+v, %v", result, err)
		}
		c.wantPairs(strings.Join(deleted, "= ") + "=")
		c.wantOutcome(n, datafile.Loaded)
	})
}

func TestOnlyReplicaRestoresNoKeyWhoseTombstoneItsBatchEvicts(t *testing.T) {
	t.Parallel()
	c := newCaches(t, 1, "allkeys-lru")
	const count = cacheRecords / 3 // The load evicts, but would not evict a restored key again.
	var pairs, missing strings.Builder
	for i := range count {
		fmt.Fprintf(&pairs, "file%d=%s deleted%d=file ", i, strings.Repeat("v", cacheValue), i)
		fmt.Fprintf(&missing, "deleted%d= ", i)
	}
	seed := withPrelude(seedOf(t, pairs.String(), nil), func() {
		for i := range count {
			c.deleteKey(fmt.Sprint("deleted", i))
		}
	})
	seed.ID = "file"
	if _, err := c.node("n1").LoadOnce(t.Context(), seed); err != nil {
		t.Fatal(err)
	}
	c.wantPairs(missing.String())
}

func TestSeedOfAFullCacheReportsOnlyKeysThatCannotBeEvicted(t *testing.T) {
	t.Parallel()
	for policy, failed := range map[string]int64{"allkeys-lru": 0, "volatile-lru": 1} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			withCaches(t, policy, func(c *cluster, n *Node) {
				seed := withPrelude(c.oversizedSeed("permanent"), func() { c.overflowCache(n) })
				if result, err := n.LoadOnce(c.t.Context(), seed); errors.Is(err, datafile.ErrIncomplete) != (failed > 0) || result.Failed != failed {
					c.t.Errorf("got %+v, %v", result, err)
				}
			})
		})
	}
}

func TestSeedLeavesOutARecordBelowTheEvictionFloorsOfOtherReplicas(t *testing.T) {
	t.Parallel()
	c := newCaches(t, 3, "allkeys-lru")
	var pairs string
	for i := range 30 {
		pairs += fmt.Sprintf("k%d=file ", i)
	}
	seed := withPrelude(seedOf(t, pairs, nil), func() {
		for i := range 30 {
			key := fmt.Append(nil, "k", i)
			for _, name := range []string{"n2", "n3"} {
				c.node(name).eviction.Cache.RaiseFloor(key, kv.Reading(c.now().UnixMilli()))
			}
		}
	})
	if result, err := c.node("n1").LoadOnce(t.Context(), seed); err != nil || result != (SeedResult{}) {
		t.Errorf("got %+v, %v", result, err)
	}
}
