package keyscan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestScanGuaranteesUnderRandomEvents(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Scale[uint64](300, 10_000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			runRandomScans(t, rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

// runRandomScans interleaves two scans with a random subset of writes, restarts and changes of release.
func runRandomScans(t *testing.T, random *rand.Rand) {
	keys := numberedKeys(1 + random.IntN(1000))
	c := newTestCluster(t, 1<<random.IntN(6), keys)
	c.format = Format{Shard: uint64(random.IntN(2) * 5), Partitions: uint64(c.ring.Partitions())}
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	writes, restarts, bothOrders := oneIn(2), oneIn(2), oneIn(4)
	scans := []*testScan{c.newScan(), c.newScan()}
	for !scans[0].done() || !scans[1].done() {
		if writes && oneIn(4) {
			rest := keys[random.IntN(len(keys)):]
			for _, key := range rest[:min(len(rest), random.IntN(200))] {
				c.dead[key] = !c.dead[key]
			}
		}
		if restarts {
			c.restart(random.IntN(testNodes))
		}
		s := scans[random.IntN(len(scans))]
		if s.done() {
			continue
		}
		if oneIn(4) { // A reply is lost, so its cursor is used twice.
			c.newScan().read(c.nodes[random.IntN(testNodes)], s.cursor)
		}
		var page Page
		if bothOrders && oneIn(2) {
			page = s.nextByHash()
		} else {
			page = s.next(random.IntN(testNodes))
		}
		c.expectWholeSpan(page)
		if oneIn(2) {
			s.previous = page.Next
		}
	}
	unchanged := slices.DeleteFunc(keys, func(key string) bool {
		_, changed := c.dead[key]
		return changed
	})
	most := 1
	if writes && restarts || bothOrders {
		most = 2
	}
	for _, s := range scans {
		s.expect(unchanged, most)
	}
}

// expectWholeSpan checks what scripts rely on to correct a page with their own writes.
func (c *testCluster) expectWholeSpan(page Page) {
	listed := map[string]bool{}
	for _, e := range page.Entries {
		listed[string(e.Key)] = true
	}
	for _, r := range c.rows[node.ByPartition] {
		if want := page.Contains(r.partition, r.key) && !c.dead[string(r.key)]; listed[string(r.key)] != want {
			c.t.Fatalf("span %+v: %s is listed: %t", page.Span, r.key, !want)
		}
	}
}

func TestLargePartitionIsReadOnceMoreAfterARestart(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(244_000)
	c := newTestCluster(t, 1, keys)
	s := c.newScan()
	s.next(0)
	c.restartAll()
	s.finish()
	s.expect(keys, 1)
	if limit := len(keys) * 21 / 10; c.read > limit {
		t.Errorf("read %d entries, want at most %d", c.read, limit)
	}
}

func TestDeletingEachPageRepeatsNothingWithoutBookmarks(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(500)
	c := newTestCluster(t, 2, keys)
	s := c.newScan()
	for !s.done() {
		page := s.next(0)
		if page.Next.Hash != 0 {
			t.Fatal("the scan fell back to hash order")
		}
		for _, e := range page.Entries {
			c.dead[string(e.Key)] = true
		}
		c.restartAll()
	}
	s.expect(keys, 1)
}

func TestScanTerminatesIfEveryCursorIsLost(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(1000)
	c := newTestCluster(t, 4, keys)
	s := c.newScan()
	for !s.done() {
		if key := s.next(0).Next.key; key != "" {
			c.dead[key] = true
		}
		c.restartAll()
	}
	if len(c.dead) != 4 {
		t.Errorf("key order was tried %d times, want once in each partition", len(c.dead))
	}
	s.expect(slices.DeleteFunc(keys, func(key string) bool { return c.dead[key] }), 2)
}

func TestCursorsPassBetweenOrders(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(1000)
	c := newTestCluster(t, 4, keys)
	alternate := func(s *testScan) {
		for range 3 {
			s.nextByHash()
			s.next(0)
		}
		s.finish()
	}
	fromHash := c.newScan()
	alternate(fromHash)
	fromHash.expect(keys, 1)

	fromKey := c.newScan()
	for at := (Place{}); at.Partition == 0 || at.Fingerprint == 0; {
		at = fromKey.next(0).Next
	}
	alternate(fromKey)
	fromKey.expect(keys, 2)
}

// collidingKeys returns keys of which the second and the fourth page would start with the same fingerprint.
func collidingKeys(f Format) (keys []string, first, second Place) {
	seen := map[Cursor]Place{}
	for i := 0; first.IsZero(); i++ {
		second = f.placeOf(0, fmt.Appendf(nil, "k%07d", i))
		first = seen[second.Cursor]
		seen[second.Cursor] = second
	}
	keys = []string{first.key, second.key}
	for prefix, count := range map[string]int{"a": testCount, first.key: 2*testCount - 1, second.key: 2 * testCount} {
		for _, suffix := range numberedKeys(count) {
			keys = append(keys, prefix+suffix)
		}
	}
	return keys, first, second
}

func TestCollidingFingerprintsAreNotConfused(t *testing.T) {
	t.Parallel()
	format := Format{Shard: 1, Partitions: 1}
	keys, first, second := collidingKeys(format)
	for name, test := range map[string]struct {
		event func(*testCluster)
		most  int
	}{
		"one node avoids the second key":  {func(*testCluster) {}, 1},
		"another node has the second key": {func(c *testCluster) { c.nodes[1].table.add(second) }, 2},
		"a search finds both keys":        {(*testCluster).restartAll, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newTestCluster(t, 1, keys)
			c.format = format
			s := c.newScan()
			if got := s.next(0).Next; got != first {
				t.Fatalf("the first page ends at %+v, want %+v", got, first)
			}
			test.event(c)
			s.next(1)
			for !s.done() {
				s.next(0)
			}
			s.expect(keys, test.most)
		})
	}
}

func TestOtherNodesAreAskedOnlyIfNecessary(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1, numberedKeys(500))
	c.slow = "2"
	expectAsked := func(when string, fast, slow int64) {
		t.Helper()
		if got := [2]int64{c.asked[1].Load(), c.asked[2].Load()}; got != [2]int64{fast, slow} {
			t.Errorf("%s: the fast and the slow node were asked %v times, want %d and %d", when, got, fast, slow)
		}
	}
	s := c.newScan()
	s.previous = s.next(0).Next
	s.next(0)
	expectAsked("on the same connection", 0, 0)
	s.previous = s.next(0).Next
	expectAsked("on another connection", 1, 0)
	s.next(2)
	s.next(0)
	expectAsked("with the slow node's cursor", 2, 1)
}

func TestAbandonedScansUseBoundedMemory(t *testing.T) {
	t.Parallel()
	var bookmarks table
	key := strings.Repeat("k", 1000)
	const scans = 20_000
	for i := range uint64(scans) {
		bookmarks.add(Place{Cursor{Fingerprint: i + 1}, key})
	}
	if size := (len(bookmarks.recent) + len(bookmarks.old)) * len(key); size > 2*generationBytes {
		t.Errorf("the table has %d bytes of keys", size)
	}
	if bookmarks.get(Cursor{Fingerprint: scans - 900}) != key {
		t.Error("a recent bookmark is gone")
	}
}
