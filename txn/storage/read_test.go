package storage

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// uniformValues is a Node whose keys all have one value. It records the bytes of each call.
type uniformValues struct {
	Node
	value []byte
	calls []int
}

func (u *uniformValues) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	results, size, held := make([]kv.Result, len(ops)), 0, work.HolderOf(ctx)
	for i := range results {
		if held != nil && size >= held.MaxRead {
			results[i].Err = peer.ErrLater
		} else {
			results[i].Entry.Value, size = u.value, size+len(u.value)
		}
	}
	u.calls = append(u.calls, size)
	return results
}

func TestAHighValueLimitCostsSmallValuesNoRoundTrips(t *testing.T) {
	t.Parallel()
	const keys, limit = 100, 16 << 20
	for size, calls := range map[int]int{10: 1, limit: 14} {
		node := &uniformValues{value: make([]byte, size)}
		store := &Store{Node: node, MaxValue: limit, Memory: work.Fixed(1 << 30)}
		var missed Misses
		for i := range keys {
			missed.Add([]byte(strconv.Itoa(i)), Key)
		}
		read := map[string]int{}
		store.ReadInSteps(t.Context(), &missed, "", nil, func(ops []kv.Op, results []kv.Result) bool {
			for i := range ops {
				read[string(ops[i].Key)] += len(results[i].Entry.Value)
				if read[string(ops[i].Key)] != size {
					t.Errorf("key %s: %d bytes, %v", ops[i].Key, read[string(ops[i].Key)], results[i].Err)
				}
			}
			return true
		})
		if len(read) != keys || len(node.calls) != calls || slices.Max(node.calls) > store.Window() {
			t.Errorf("values of %d bytes: read %d keys in calls of %v bytes", size, len(read), node.calls)
		}
	}
}
