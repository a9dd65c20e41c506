package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// keysInFirstShard returns keys of different slots in the first of three shards.
func keysInFirstShard(count int) (keys []string) {
	used := map[int]bool{}
	for i := 0; len(keys) < count; i++ {
		key := fmt.Sprint("k", i)
		if slot := keyhash.Slot(key); !used[slot] && keyhash.SlotRangeOf(slot, 3).Index == 0 {
			used[slot] = true
			keys = append(keys, key)
		}
	}
	return keys
}

// writesInTransaction pipelines a SET of each key, and reports whether an executor has committed anything.
func writesInTransaction(t *testing.T, nodes []*sentinelNode, addr string, keys []string) bool {
	t.Helper()
	expectPipeline(t, addr, "SET "+strings.Join(keys, " v;SET ")+" v", strings.TrimSpace(strings.Repeat("+OK ", len(keys))))
	for _, n := range nodes {
		if n.client.process.Service.Transactions.Stats().Commits > 0 {
			return true
		}
	}
	return false
}

// A long run of writes takes a transaction only if its commands need an order.
func TestPortAndSettingsDecideWhichWritesAreOrdered(t *testing.T) {
	t.Parallel()
	const length = 64
	ofManySlots := keysInFirstShard(length)
	ofOneSlot := numbered("{b}", length)
	redisPort := (*sentinelNode).RedisAddr
	clusterPort := (*sentinelNode).RedisClusterAddr
	for name, test := range map[string]struct {
		cfg     Config
		addr    func(*sentinelNode) string
		keys    []string
		ordered bool
	}{
		"default":                  {Config{}, redisPort, ofManySlots, true},
		"per key":                  {Config{RedisPerKey: true}, redisPort, ofManySlots, false},
		"per key and strict":       {Config{RedisPerKey: true, RedisStrictOrder: true}, redisPort, ofManySlots, true},
		"cluster port":             {Config{}, clusterPort, ofManySlots, false},
		"cluster port, one slot":   {Config{}, clusterPort, ofOneSlot, true},
		"cluster port and strict":  {Config{RedisStrictOrder: true}, clusterPort, ofManySlots, true},
		"cluster port and per key": {Config{RedisPerKey: true}, clusterPort, ofOneSlot, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := runShards(t, test.cfg)
			if got := writesInTransaction(t, nodes, test.addr(nodes[0]), test.keys); got != test.ordered {
				t.Errorf("an executor has run the writes: %t, want %t", got, test.ordered)
			}
		})
	}
}
