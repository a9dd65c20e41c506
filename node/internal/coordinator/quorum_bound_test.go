package coordinator

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

func TestQuorumBoundCoversEntriesThatAreGone(t *testing.T) {
	t.Parallel()
	stale := quorum.Answer{Entry: kv.Entry{Version: kv.Version{Time: 5, Node: 1}}}
	for name, answer := range map[string]quorum.Answer{
		"stored":  {Entry: kv.Entry{Version: kv.Version{Time: 30, Node: 2}}},
		"flushed": {Entry: kv.Entry{Version: kv.Version{Time: 30}, Deleted: true}},
		"evicted": {Entry: kv.Entry{Version: evict.Floor(30, 0), Deleted: true}},
		"purged":  {Mark: 30},
	} {
		bound := boundOf([]quorum.Answer{answer, stale})
		if bound.isBelow(kv.Version{Time: 30, Node: 1}) {
			t.Errorf("%s: a version that may be lower counts as above the majority", name)
		}
		if !bound.isBelow(kv.Version{Time: 31, Node: 1}) {
			t.Errorf("%s: a higher version does not count as above the majority", name)
		}
	}
}
