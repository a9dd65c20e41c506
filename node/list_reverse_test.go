package node

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// sortedModel has the live keys of a cluster's first two databases.
type sortedModel struct {
	*listingCluster
	live [2]map[string]string
}

// newSortedModel starts nodes with disk stores, and then nodes with memory stores.
func newSortedModel(t *testing.T, seed uint64, replicas, onDisk, inMemory int) *sortedModel {
	c := &listingCluster{cluster: newReplicated(t, 0, replicas), random: rand.New(rand.NewPCG(seed, 0))}
	for range onDisk {
		c.join()
	}
	for i := range inMemory {
		c.start(fmt.Sprint("n", onDisk+i+1))
	}
	c.awaitRing(onDisk + inMemory)
	c.awaitSupportedLevel()
	return &sortedModel{listingCluster: c, live: [2]map[string]string{{}, {}}}
}

// name returns a key that is often a prefix of others. In database 0, it may be stored on either side of the other databases.
func (m *sortedModel) name(longest int) string {
	_, afterGap := namespace.Gap()
	letters := []string{"\x00", "a", "b", "\xff", string(namespace.ID(1).Key(nil)), string(afterGap)}
	var name strings.Builder
	for range m.random.IntN(longest + 1) {
		name.WriteString(letters[m.random.IntN(len(letters))])
	}
	return name.String()
}

// change writes keys to a database, and deletes a run of them.
func (m *sortedModel) change(db int) {
	live := m.live[db]
	m.load(300, func(int) Record {
		key := m.name(4) + "\x00a\xff"[m.random.IntN(3):][:1]
		value := m.text(200)
		live[key] = string(value)
		return Record{Key: namespace.ID(db).Key([]byte(key)), Value: value}
	})
	const run = 60
	keys := slices.Sorted(maps.Keys(live))
	first := min(m.random.IntN(len(keys)+run), len(keys)-run) // It is often the last run.
	for _, key := range keys[first:][:run] {
		m.mustDo(m.node("n1"), &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: namespace.ID(db).Key([]byte(key))}})
		delete(live, key)
	}
}

func (m *sortedModel) drawRequest() ListRequest {
	req := ListRequest{
		DB:     m.random.IntN(len(m.live)),
		Order:  []Order{ByKey, ByKeyDescending, ByKeyDescending}[m.random.IntN(3)],
		Prefix: []byte(m.name(1)),
		Limit:  1 << m.random.IntN(10),
		Bytes:  300 << m.random.IntN(10),
		Values: m.random.IntN(2) == 0,
	}
	if m.random.IntN(2) == 0 {
		a := m.name(3)
		b := m.name(3)
		req.Start = []byte(min(a, b))
		req.End = []byte(max(a, b))
	}
	return req
}

func (m *sortedModel) expected(req ListRequest) (all []string) {
	selected := kv.Ranges{kv.PrefixRange(req.Prefix)}.Intersect(kv.Range{Start: req.Start, End: req.End})
	for _, key := range slices.Sorted(maps.Keys(m.live[req.DB])) {
		if !selected.Contains([]byte(key)) {
			continue
		}
		value := ""
		if req.Values {
			value = m.live[req.DB][key]
		}
		all = append(all, fmt.Sprintf("%q=%q", key, value))
	}
	if req.Order == ByKeyDescending {
		slices.Reverse(all)
	}
	return all
}

// listed gets each page from any node, and some of them without the key indexes.
func (m *sortedModel) listed(req ListRequest) (all []string) {
	nodes := m.nodes()
	for page := (Page{}); !page.Complete; req.Cursor = page.Cursor {
		m.probe.off.Store(m.random.IntN(3) == 0)
		var err error
		page, err = m.node(fmt.Sprint("n", 1+m.random.IntN(len(nodes)))).List(m.t.Context(), req)
		m.noError(err)
		if len(page.Entries) > req.Limit || !page.Complete && page.Cursor == req.Cursor {
			m.t.Fatalf("%+v: the page has %d entries and the cursor %q", req, len(page.Entries), page.Cursor)
		}
		for _, e := range page.Entries {
			all = append(all, fmt.Sprintf("%q=%q", e.Key, e.Value))
		}
	}
	return all
}

func TestSortedListingsMatchAModelInBothDirections(t *testing.T) {
	t.Parallel()
	for seed, shape := range []struct{ replicas, onDisk, inMemory int }{{1, 1, 0}, {1, 0, 1}, {1, 3, 0}, {3, 3, 2}} {
		t.Run(fmt.Sprintf("%+v", shape), func(t *testing.T) {
			t.Parallel()
			m := newSortedModel(t, uint64(seed), shape.replicas, shape.onDisk, shape.inMemory)
			for round := range 4 {
				m.change(round % 2)
				for range 25 {
					req := m.drawRequest()
					if got, want := m.listed(req), m.expected(req); !slices.Equal(got, want) {
						t.Fatalf("round %d, %+v: got %d entries, want %d:\n%.40q\n%.40q", round, req, len(got), len(want), got, want)
					}
				}
			}
		})
	}
}

func TestLastKeysOfAFolderCostAsMuchAsTheFirst(t *testing.T) {
	t.Parallel()
	const limit = 20
	c := newListingCluster(t, 0)
	c.load(9000, func(i int) Record {
		return Record{Key: fmt.Appendf(nil, "%d/%04d", i/3000, i%3000), Value: []byte("value")}
	})
	cost := func(order Order, wantFirst string) (records, lookups int64) {
		page, err := c.node("n1").List(t.Context(), ListRequest{Prefix: []byte("1/"), Order: order, Limit: limit, Values: true})
		c.noError(err)
		if len(page.Entries) != limit || string(page.Entries[0].Key) != wantFirst {
			t.Fatalf("got %d entries, want %d from %q on", len(page.Entries), limit, wantFirst)
		}
		return c.probe.keys.Swap(0), c.probe.lookups.Swap(0)
	}
	for order, first := range map[Order]string{ByKey: "1/0000", ByKeyDescending: "1/2999"} {
		records, lookups := cost(order, first)
		// Fewer lookups would mean that the values came from a scan of the partitions.
		if records > 2*limit || lookups > 2*limit || lookups < limit {
			t.Errorf("%d keys from %q on took %d records of the index and %d lookups", limit, first, records, lookups)
		}
	}
}

func TestCursorOfAnotherOrderIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.node("n1")
	c.put(n, "a", "1")
	c.put(n, "b", "2")
	orders := []Order{ByPartition, ByKey, ByKeyDescending}
	for _, written := range orders {
		page, err := n.List(t.Context(), ListRequest{Order: written, Limit: 1})
		c.noError(err)
		for _, used := range orders {
			_, err := n.List(t.Context(), ListRequest{Order: used, Limit: 1, Cursor: page.Cursor})
			if errors.Is(err, ErrBadCursor) != (used != written) {
				t.Errorf("the cursor %q of order %d in order %d: got %v", page.Cursor, written, used, err)
			}
		}
	}
}
