package replica

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestValuesHintCountsOnlyIfItIsWholeAndForTheSameRing(t *testing.T) {
	t.Parallel()
	const sender = 9
	r := ringtest.New(t, 7, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	hint := derived.ValuesHint{ListedBytes: 5000}
	hint.Senders.Add(sender)
	for name, test := range map[string]struct {
		prefix []byte
		read   uint64
		counts bool
	}{
		"the same ring": {hint.Encode(), r.Version(), true},
		"another ring":  {hint.Encode(), r.Version() + 1, false},
		"cut short":     {hint.Encode()[:8], r.Version(), false},
		"another hint":  {derived.VolatileHint(5000), r.Version(), false},
		"no hint":       {nil, r.Version(), false},
	} {
		values := pageValuesOf(&peer.ScanRequest{Values: true, Bytes: 100, Ranges: kv.Ranges{{}}, Prefix: test.prefix, Read: test.read}, r)
		wantLimit := pageSize{sent: 100, listed: 100}
		if test.counts {
			wantLimit.listed = hint.ListedBytes
		}
		if values.limit != wantLimit {
			t.Errorf("%s: the limit is %+v, want %+v", name, values.limit, wantLimit)
		}
		for p := range r.Partitions() {
			isOmitted := test.counts && slices.Contains(r.Replicas(p), sender)
			if values.sends(p) == isOmitted {
				t.Fatalf("%s: the values of the replicas %v are sent: %t", name, r.Replicas(p), !isOmitted)
			}
		}
	}
}
