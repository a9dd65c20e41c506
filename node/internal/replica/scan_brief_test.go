package replica

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// uniformIndex has some keys whose values all have one size.
type uniformIndex struct{ keys, size int }

func (x uniformIndex) ScanKeys(_ context.Context, _ kv.Ranges, _ derived.Direction, visit func([]byte) bool) error {
	for i := range x.keys {
		if !visit(fmt.Appendf(nil, "k%04d", i)) {
			break
		}
	}
	return nil
}

func (uniformIndex) Usable() bool { return true }

func (x uniformIndex) Lookup(_ context.Context, key []byte, _ bool, visit func(*kv.Entry, int)) error {
	visit(&kv.Entry{Key: key, Value: make([]byte, x.size)}, x.size)
	return nil
}

func TestBriefScanIsWholeOrRefused(t *testing.T) {
	t.Parallel()
	const partitions = 16
	for _, test := range []struct {
		index uniformIndex
		want  error
	}{
		{uniformIndex{keys: peer.BriefEntries, size: 100}, nil},
		{uniformIndex{keys: peer.BriefEntries + 1}, peer.ErrNotBrief},
		{uniformIndex{keys: 1, size: peer.BriefBytes}, peer.ErrNotBrief},
		{uniformIndex{keys: 10, size: peer.BriefBytes / 8}, peer.ErrNotBrief},
	} {
		for _, order := range []peer.ScanOrder{peer.ByPartition, peer.ByKey, peer.ByHash} {
			req := peer.ScanRequest{
				Until: partitions, Limit: 1000, Bytes: peer.MaxPage, Values: true, Ranges: kv.Ranges{{}}, Order: order, Brief: true,
			}
			c := collector{req: req, values: pageValuesOf(&req, nil), partitions: partitions, keyIndex: test.index, began: time.Now().Add(time.Hour)}
			r := Replica{partitions: partitions}
			err := r.collectByIndex(t.Context(), &c, nil)
			if !errors.Is(err, test.want) || err == nil && len(c.page.Entries) != test.index.keys {
				t.Errorf("%+v in order %d: got %d entries and %v, want %v", test.index, order, len(c.page.Entries), err, test.want)
			}
		}
	}
}
