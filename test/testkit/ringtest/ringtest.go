// Package ringtest makes rings for tests.
package ringtest

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

// Partitions is the number of partitions in a ring returned by [New].
const Partitions = 64

// New returns a ring with a replication factor of 3 and one member for each storage ID. Members are named after
// their IDs: s1, s2 and so on.
func New(t testing.TB, version uint64, storages ...uint64) *ring.Ring {
	t.Helper()
	rec := ring.Record{Version: version, Cluster: "c", Partitions: Partitions, Replicas: 3}
	for _, s := range storages {
		rec.Members = append(rec.Members, ring.Member{Name: fmt.Sprintf("s%d", s), Storage: s, Weight: 1})
	}
	r, err := ring.New(rec)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
