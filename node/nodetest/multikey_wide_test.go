package nodetest

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A disk store keeps a partition's keys together. So a write of many keys costs no more for each than a smaller one, if
// it takes them by partition, and many at a time.
func TestWideMSETOnOneNodeWritesInLargeBatchesByPartition(t *testing.T) {
	t.Parallel()
	const keys, partitions = 12_000, 256
	var mu sync.Mutex
	var written []int // For each stored entry of the keys, this is its partition.
	applied := func(_ string, key []byte) {
		if bytes.HasPrefix(key, []byte("wide")) {
			mu.Lock()
			defer mu.Unlock()
			written = append(written, kv.Partition(key, partitions))
		}
	}
	txnScenario(t, Options{Nodes: []string{"n1"}, Partitions: partitions, applied: applied}, func(t *testing.T, c *txnCluster) {
		names := make([]string, keys)
		for i := range names {
			names[i] = fmt.Sprint("wide", i)
		}
		if reply := c.do("n1", msetAll(names, "v")...); failed(reply) {
			t.Fatal(reply)
		}
		c.awaitNoClaims()
		mu.Lock()
		defer mu.Unlock()
		if len(written) != 2*keys {
			t.Fatalf("%d entries were stored, want a claim and a value for each of %d keys", len(written), keys)
		}
		if batches := c.life("n1").store.batches.Load(); batches > keys/50 {
			t.Errorf("%d keys took %d writes of the store", keys, batches)
		}
		for step, entries := range map[string][]int{"claims": written[:keys], "releases": written[keys:]} {
			visits, roundTrips := 0, 0
			for part := range slices.Chunk(entries, storage.RoundTripOps) {
				visits += len(slices.Compact(slices.Sorted(slices.Values(part))))
				roundTrips++
			}
			if mean := visits / roundTrips; mean > partitions/2 {
				t.Errorf("a round trip of %s has keys of %d of the %d partitions", step, mean, partitions)
			}
		}
	})
}
