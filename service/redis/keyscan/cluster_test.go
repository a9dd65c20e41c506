package keyscan

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	testNodes = 3
	testCount = 32
)

// row is a key in one of the two orders.
type row struct {
	partition    int
	sortKey, key []byte
}

func (a row) compare(b row) int {
	return cmp.Or(cmp.Compare(a.partition, b.partition), bytes.Compare(a.sortKey, b.sortKey))
}

// testCluster is a database, and the bookmarks of several nodes.
type testCluster struct {
	t      *testing.T
	ring   *ring.Ring
	format Format
	rows   map[node.Order][]row
	dead   map[string]bool // These keys are tombstones.
	nodes  [testNodes]*Bookmarks
	slow   string // It names a slow node.
	read   int    // It counts the entries that a store would read.
	asked  [testNodes]atomic.Int64
}

func numberedKeys(count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("k%07d", i))
	}
	return keys
}

func newTestCluster(t *testing.T, partitions int, keys []string) *testCluster {
	t.Helper()
	r, err := ring.New(ring.Record{Version: 1, Cluster: "c", Partitions: partitions, Replicas: 1, Members: []ring.Member{{Name: "n", Weight: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	c := &testCluster{t: t, ring: r, rows: map[node.Order][]row{}, dead: map[string]bool{}}
	for _, text := range keys {
		key := []byte(text)
		hashed := append(binary.BigEndian.AppendUint32(nil, peer.ScanHash(key)), key...)
		c.rows[node.ByPartition] = append(c.rows[node.ByPartition], row{r.Partition(key), key, key})
		c.rows[node.ByPosition] = append(c.rows[node.ByPosition], row{r.Partition(key), hashed, key})
	}
	for _, rows := range c.rows {
		slices.SortFunc(rows, row.compare)
	}
	c.restartAll()
	return c
}

func (c *testCluster) restart(i int) {
	c.nodes[i] = &Bookmarks{peers: testPeers{c, i}, cluster: Cluster{
		Slow: func(name string) bool { return name == c.slow },
	}}
}

func (c *testCluster) restartAll() {
	for i := range c.nodes {
		c.restart(i)
	}
}

// list imitates node.Node.List, including the short pages that tombstones cause.
func (c *testCluster) list(req node.ListRequest) (page node.Page, err error) {
	rows := c.rows[req.Order]
	from := row{partition: req.From}
	if req.Order == node.ByPosition {
		from.sortKey = binary.BigEndian.AppendUint32(nil, cursorAt(req.Position).Hash)
		c.read += len(rows) / c.ring.Partitions()
	}
	if req.Cursor != "" {
		from.partition, from.sortKey, _ = namespace.ParseCursor(req.Cursor, c.ring.Partitions())
	}
	first, _ := slices.BinarySearchFunc(rows, from, row.compare)
	for examined, r := range rows[first:] {
		at := Cursor{Partition: r.partition}
		if req.Order == node.ByPosition {
			at.Hash = peer.ScanHash(r.key)
		}
		if len(page.Entries) == req.Limit || examined == 2*req.Limit {
			page.Cursor = namespace.FormatCursor(r.partition, r.sortKey)
			page.Next = r.partition
			page.Position = at.position()
			return page, nil
		}
		c.read++
		if !c.dead[string(r.key)] {
			page.Entries = append(page.Entries, node.Listed{Entry: kv.Entry{Key: r.key}, Position: at.position()})
		}
	}
	page.Complete = true
	return page, nil
}

type testPeers struct {
	c    *testCluster
	self int
}

func (p testPeers) Members() (names []string) {
	for i := range testNodes {
		if i != p.self {
			names = append(names, strconv.Itoa(i))
		}
	}
	return names
}

func (p testPeers) Ask(ctx context.Context, member string, c Cursor) (answer, error) {
	i, _ := strconv.Atoi(member)
	p.c.asked[i].Add(1)
	return p.c.nodes[i].serve(ctx, c)
}

// testScan is a client.
type testScan struct {
	c        *testCluster
	cursor   uint64
	previous Place
	seen     map[string]int
	pages    int
}

func (c *testCluster) newScan() *testScan { return &testScan{c: c, seen: map[string]int{}} }

func (s *testScan) done() bool { return s.pages > 0 && s.cursor == 0 }

// next reads a page through a node.
func (s *testScan) next(through int) Page { return s.read(s.c.nodes[through], s.cursor) }

// nextByHash reads a page in hash order, as a pager without bookmarks does.
func (s *testScan) nextByHash() Page { return s.read(nil, s.cursor) }

func (s *testScan) read(bookmarks *Bookmarks, n uint64) Page {
	c := s.c
	cursor, ok := c.format.Decode(n)
	pager := Pager{List: c.list, Ring: func() *ring.Ring { return c.ring }, Bookmarks: bookmarks}
	page, err := pager.Read(c.t.Context(), Request{Cursor: cursor, Format: c.format, Count: testCount, Previous: s.previous})
	if !ok || err != nil {
		c.t.Fatalf("cursor %d: valid %t, error %v", n, ok, err)
	}
	for _, e := range page.Entries {
		s.seen[string(e.Key)]++
	}
	s.cursor = uint64(float64(c.format.Encode(page.Next.Cursor)))
	s.pages++
	if s.pages > 10+len(c.rows[node.ByPartition]) {
		c.t.Fatal("the scan does not terminate")
	}
	return page
}

// finish reads the remaining pages, each through another node.
func (s *testScan) finish() {
	for !s.done() {
		s.next(s.pages % testNodes)
	}
}

// expect checks that each key was returned at least once, and no more often than most.
func (s *testScan) expect(keys []string, most int) {
	s.c.t.Helper()
	for _, key := range keys {
		if n := s.seen[key]; n < 1 || n > most {
			s.c.t.Fatalf("%s was returned %d times, want 1 to %d", key, n, most)
		}
	}
}
