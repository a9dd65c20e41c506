package replica

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestPagePrefetchesOnlyTheValuesThatItSends(t *testing.T) {
	t.Parallel()
	const sender = 2
	r := ringtest.New(t, 7, 1, 2, 3, 4, 5, 6)
	var hint derived.ValuesHint
	hint.Senders.Add(sender)
	req := peer.ScanRequest{Values: true, Ranges: kv.Ranges{{}}, Prefix: hint.Encode(), Read: r.Version()}
	c := collector{req: req, values: pageValuesOf(&req, r), partitions: r.Partitions()}
	uses := map[derived.Use]int{}
	for i := range 100 {
		key := fmt.Append(nil, i)
		want := derived.LookUpSize
		if c.values.sends(r.Partition(key)) {
			want = derived.LookUpValue
		}
		if got := c.useOf(key); got != want {
			t.Errorf("key %s is prefetched for the use %d, want %d", key, got, want)
		}
		uses[want]++
	}
	if len(uses) != 2 {
		t.Errorf("the keys have only the uses %v", uses)
	}
}
