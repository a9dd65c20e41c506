package nodetest

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// prefixCountingStore counts the entries that listings of the prefix k read, which leaves out background work.
type prefixCountingStore struct {
	*store
	read *atomic.Int64
}

func (s prefixCountingStore) ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*kv.Entry) bool) error {
	return s.store.ScanRange(ctx, partition, from, end, func(e *kv.Entry) bool {
		if string(end) == "l" {
			s.read.Add(1)
		}
		return visit(e)
	})
}

// ChangeIndex makes the entries that are found through the key index count too.
func (s prefixCountingStore) ChangeIndex() derived.Index {
	index, ok := s.index.(fakes.KeyIndex)
	if !ok {
		return nil
	}
	return lookupCountingIndex{index, s.read}
}

type lookupCountingIndex struct {
	fakes.KeyIndex
	read *atomic.Int64
}

func (x lookupCountingIndex) Lookup(ctx context.Context, key []byte, withValue bool, visit func(*kv.Entry, int)) error {
	x.read.Add(1)
	return x.KeyIndex.Lookup(ctx, key, withValue, visit)
}

// scanScenario runs three nodes whose four partitions have keys with the prefix k.
func scanScenario(t *testing.T, keys int, run func(t *testing.T, c *txnCluster, read *atomic.Int64)) {
	t.Helper()
	Bubble(t, func(t *testing.T) {
		read := new(atomic.Int64)
		c := newCheckedCluster(t, Options{Partitions: 4})
		c.wrapStore = func(s *store) kv.Store { return prefixCountingStore{s, read} }
		for _, name := range three {
			c.Start(name)
		}
		c.AwaitSettled()
		fill(t, c.Cluster, 0, "k", keys)
		run(t, c, read)
	})
}

// expectScan follows the cursors in the replies of next, and checks that each of count keys is returned once.
func expectScan(t *testing.T, count int, next func(page int, cursor string) string) {
	t.Helper()
	var keys []string
	for page, cursor := 0, "0"; page == 0 || cursor != "0"; page++ {
		reply := next(page, cursor)
		if failed(reply) || page > count {
			t.Fatalf("page %d: %s", page, reply)
		}
		fields := strings.FieldsFunc(reply, func(r rune) bool { return strings.ContainsRune("[ ]", r) })
		cursor = fields[0]
		keys = append(keys, fields[1:]...)
	}
	returned := len(keys)
	slices.Sort(keys)
	if distinct := len(slices.Compact(keys)); returned != count || distinct != count {
		t.Errorf("the scan returned %d keys, %d of them distinct, want %d", returned, distinct, count)
	}
}

func TestScanCostPerKeyDoesNotGrow(t *testing.T) {
	t.Parallel()
	for _, keys := range []int{400, 4000} {
		t.Run(strconv.Itoa(keys), func(t *testing.T) {
			t.Parallel()
			scanScenario(t, keys, func(t *testing.T, c *txnCluster, read *atomic.Int64) {
				expectScan(t, keys, func(page int, cursor string) string {
					conn := c.dial(three[page%len(three)])
					defer conn.close()
					scan := []string{"SCAN", cursor, "MATCH", "k*", "TYPE", "string"}
					switch page % 4 {
					case 1:
						return conn.multi(scan)
					case 2:
						scan = append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, scan...)
					}
					return conn.pipeline(scan)[0]
				})
				// Two replicas read each key, and a little beyond each page.
				if perKey := float64(read.Load()) / float64(keys); perKey < 2 || perKey > 3 {
					t.Errorf("the stores read %.1f entries per key, want 2 to 3", perKey)
				}
			})
		})
	}
}

func TestScanRepeatsNoKeyAfterFailover(t *testing.T) {
	t.Parallel()
	const keys = 600
	scanScenario(t, keys, func(t *testing.T, c *txnCluster, _ *atomic.Int64) {
		through := "n1"
		expectScan(t, keys, func(page int, cursor string) string {
			if page == 2 {
				c.Kill(through)
				through = "n2"
			}
			return c.do(through, "SCAN", cursor)
		})
	})
}

func TestScriptScanSeesItsWritesWithinAPartition(t *testing.T) {
	t.Parallel()
	scanScenario(t, 1200, func(_ *testing.T, c *txnCluster, _ *atomic.Int64) {
		c.expect("1400", "n1", "EVAL", `
			for i = 1, 300 do redis.call('set', 'k' .. i .. 'new', 1) end
			for i = 1, 100 do redis.call('del', 'k' .. i) end
			local cursor, keys = 0, 0
			repeat
				local page = redis.call('scan', cursor)
				keys = keys + #page[2]
				cursor = tonumber(page[1])
			until cursor == 0
			return keys`, "0")
	})
}
