package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	listedPartitions = 128
	listedKeys       = 1500
	listedValueSize  = 2000
)

// listedCluster has listedKeys keys on all their replicas, and does not repair them. Its listings go through n1.
type listedCluster struct {
	*Cluster
}

// listedScenario runs a test on a cluster of some nodes, in three zones if zoned is set.
func listedScenario(t *testing.T, nodes int, zoned bool, run func(t *testing.T, c listedCluster)) {
	t.Helper()
	Bubble(t, func(t *testing.T) {
		c := listedCluster{New(t, Options{Partitions: listedPartitions, RepairEvery: time.Hour})}
		for i := 1; i <= nodes; i++ {
			name := fmt.Sprint("n", i)
			if zoned {
				c.machines.Store(name, machine{zone: fmt.Sprint("z", i%3)})
			}
			c.Start(name)
		}
		c.AwaitSettled()
		c.writeEach(func(key string) (kv.Op, bool) { return setTo(key, listedValue(key)), true })
		run(t, c)
	})
}

func listedValue(key string) string { return key + strings.Repeat(".", listedValueSize-len(key)) }

// writeEach runs the write that a function returns for each key, on all its replicas.
func (c listedCluster) writeEach(write func(key string) (_ kv.Op, selected bool)) {
	c.t.Helper()
	var ops []kv.Op
	for i := range listedKeys {
		if op, selected := write(fmt.Sprintf("k%04d", i)); selected {
			op.Need = kv.All
			ops = append(ops, op)
		}
	}
	for part := range slices.Chunk(ops, 100) {
		mustDo(c.Cluster, "n1", part...)
	}
}

// walk lists all keys, checks each entry, and returns the number of pages.
func (c listedCluster) walk(req node.ListRequest) (pages int) {
	c.t.Helper()
	seen := map[string]bool{}
	for page := (node.Page{}); !page.Complete; req.Cursor = page.Cursor {
		var err error
		page, err = c.Node("n1").List(c.t.Context(), req)
		must(c.t, err)
		pages++
		bytes := 0
		for _, e := range page.Entries {
			key := string(e.Key)
			if seen[key] || e.Size != listedValueSize || req.Values && string(e.Value) != listedValue(key) {
				c.t.Fatalf("%s has the size %d and the value %.20q, and was listed before: %t", key, e.Size, e.Value, seen[key])
			}
			seen[key] = true
			bytes += len(e.Value)
		}
		if len(page.Entries) > req.Limit || req.Bytes > 0 && bytes > req.Bytes+listedValueSize {
			c.t.Fatalf("a page has %d keys and %d bytes, for the limits %d and %d", len(page.Entries), bytes, req.Limit, req.Bytes)
		}
	}
	if len(seen) != listedKeys {
		c.t.Fatalf("%d keys were listed, want %d", len(seen), listedKeys)
	}
	return pages
}

// copiesSent walks all keys, and returns the bytes that some nodes have sent meanwhile, over the size of all values.
func (c listedCluster) copiesSent(by []string, req node.ListRequest) float64 {
	c.t.Helper()
	sent := func() (bytes int) {
		for _, name := range by {
			bytes += c.Network().sim.SentBy(name)
		}
		return bytes
	}
	before := sent()
	c.walk(req)
	return float64(sent()-before) / (listedKeys * listedValueSize)
}

var (
	withinAPartition  = node.ListRequest{Limit: 10_000, Bytes: 16_000, Values: true}
	severalPartitions = node.ListRequest{Limit: 10_000, Bytes: 200_000, Values: true}
)

func TestListingTrafficStaysNearTheSizeOfItsValues(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 12} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			listedScenario(t, nodes, false, func(t *testing.T, c listedCluster) {
				for _, test := range []struct {
					name              string
					req               node.ListRequest
					onThree, onTwelve float64
				}{
					{"pages within a partition", withinAPartition, 0.15, 1.1},
					{"pages of several partitions", severalPartitions, 0.1, 1.1},
					{"pages of 100 values", node.ListRequest{Limit: 100, Values: true}, 0.1, 1.3},
					{"sorted pages of 100 values", node.ListRequest{Limit: 100, Values: true, Order: peer.ByKey}, 0.1, 1.5},
					{"pages of 100 names", node.ListRequest{Limit: 100}, 0.04, 0.1},
				} {
					most := test.onThree
					if nodes == 12 {
						most = test.onTwelve
					}
					got := c.copiesSent(c.Live(), test.req)
					if got > most {
						t.Errorf("%s: the nodes sent %.2f times the size of the values, want at most %v", test.name, got, most)
					}
				}
			})
		})
	}
}

func TestListingTrafficOfValuesStaysInItsZone(t *testing.T) {
	t.Parallel()
	listedScenario(t, 6, true, func(t *testing.T, c listedCluster) {
		for _, req := range []node.ListRequest{severalPartitions, {Limit: 100, Values: true, Order: peer.ByKey}} {
			if got := c.copiesSent([]string{"n2", "n3", "n5", "n6"}, req); got > 0.1 {
				t.Errorf("in order %d, the other zones sent %.2f times the size of the values, want at most 0.1", req.Order, got)
			}
		}
	})
}

func TestListingTrafficIsNotDoubledByAReplicaThatIsBehind(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		nodes  int
		impair func(c listedCluster)
		most   float64
	}{
		{"own store has older values", 3, func(c listedCluster) { c.Alter("n1") }, 1.2},
		{"own store is empty", 3, func(c listedCluster) { c.Lose("n1") }, 1.2},
		{"another store has older values", 6, func(c listedCluster) { c.Alter("n6") }, 0.9},
		{"a member is down", 6, func(c listedCluster) { c.Kill("n6") }, 0.9},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			listedScenario(t, test.nodes, false, func(t *testing.T, c listedCluster) {
				test.impair(c)
				got := c.copiesSent(c.Live(), severalPartitions)
				if got > test.most {
					t.Errorf("the nodes sent %.2f times the size of the values, want at most %v", got, test.most)
				}
				c.walk(node.ListRequest{Limit: 100, Values: true, Order: peer.ByKey})
			})
		})
	}
}

func TestListingFetchesAClaimAsItIsStored(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{RepairEvery: time.Hour}, func(t *testing.T, c *txnCluster) {
		c.expect("OK", "n1", "SET", "k", "old")
		held := claim.Claim{Entry: kv.Entry{Key: []byte("k"), Value: []byte("new")}}
		stored := held.Stored()
		stored.Version = kv.Version{Time: kv.Reading(time.Now().UnixMilli() + 1), Node: 1}
		for _, name := range []string{"n2", "n3"} {
			must(t, c.Store(name).Apply(t.Context(), []kv.Entry{stored}, nil))
		}
		page, err := c.process("n1").Substrate.List(t.Context(), node.ListRequest{Limit: 10, Values: true})
		must(t, err)
		if len(page.Entries) != 1 || !claim.Is(&page.Entries[0].Entry) || string(page.Entries[0].Value) != "new" {
			t.Errorf("got %+v, want the claim with its value", page.Entries)
		}
	})
}

func TestListingFillsItsPageDespiteAWrongEstimate(t *testing.T) {
	t.Parallel()
	listedScenario(t, 9, false, func(t *testing.T, c listedCluster) {
		requests := []node.ListRequest{{Limit: 100}, {Limit: 100, Bytes: 200_000, Values: true}, {Limit: 100, Order: peer.ByHash}}
		if pages := c.walk(requests[0]); pages > listedKeys/100+1 {
			t.Errorf("%d keys took %d pages of 100", listedKeys, pages)
		}
		const kept = 50
		deleteMost := func(key string) (kv.Op, bool) {
			return kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}}, key >= fmt.Sprintf("k%04d", kept)
		}
		purgeMost := func() {
			for _, name := range c.Live() {
				c.purge(name, slices.DeleteFunc(c.entries(name), func(e kv.Entry) bool { return !e.Deleted }))
			}
		}
		for _, req := range requests {
			for _, purges := range []bool{false, true} {
				c.writeEach(func(key string) (kv.Op, bool) { return setTo(key, listedValue(key)), true })
				c.walk(req)
				c.writeEach(deleteMost)
				if purges {
					purgeMost()
				}
				page, err := c.Node("n1").List(t.Context(), req)
				if err != nil || !page.Complete || len(page.Entries) != kept {
					t.Errorf("%+v, purged %t: got %d keys and %v, complete %t; want all %d", req, purges, len(page.Entries), err, page.Complete, kept)
				}
			}
		}
	})
}
