package maintenance

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
)

// Two replicas agree below a GC threshold if each key has the same entry on both, or entries above
// the threshold on both. A newer entry matters because it may have replaced the only copy of an
// acknowledged value that the comparison could find.

// agreeing returns a replica for such a comparison. Its listings make all entries above the threshold equal, so that
// concurrent writes cause few repairs. Listings with values are copied instead of compared, and stay as they are.
func agreeing(r antientropy.Replica, threshold func(partition int) uint64) antientropy.Replica {
	return filtered{r, func(page []kv.Entry, partition int, values bool) []kv.Entry {
		if values {
			return page
		}
		lowest := kv.Version{Time: threshold(partition), Node: 1}
		for i := range page {
			if page[i].Version.Time >= lowest.Time {
				page[i] = kv.Entry{Key: page[i].Key, Version: lowest}
			}
		}
		return page
	}}
}

// onlyBelow returns a replica that lists only the entries below a Version.Time.
func onlyBelow(r antientropy.Replica, time uint64) antientropy.Replica {
	return filtered{r, func(page []kv.Entry, _ int, _ bool) []kv.Entry {
		return slices.DeleteFunc(page, func(e kv.Entry) bool { return e.Version.Time >= time })
	}}
}

// filtered is a replica whose listings pass through a filter.
type filtered struct {
	antientropy.Replica
	filter func(page []kv.Entry, partition int, values bool) []kv.Entry
}

// List implements [antientropy.Replica].
func (f filtered) List(ctx context.Context, partition int, from []byte, values bool) ([]kv.Entry, []byte, error) {
	page, next, err := f.Replica.List(ctx, partition, from, values)
	return f.filter(page, partition, values), next, err
}
