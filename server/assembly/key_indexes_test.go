package assembly

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
)

func TestOnlyALiveNodeWithAnotherStoreRulesOutKeyIndexes(t *testing.T) {
	t.Parallel()
	own := membership.Node{Name: "n1", Status: membership.Alive, NodeMeta: membership.NodeMeta{Store: uint8(storekind.Disk)}}
	for name, test := range map[string]struct {
		store  storekind.Kind
		status membership.Status
		want   bool
	}{
		"a disk store":                {storekind.Disk, membership.Alive, true},
		"a memory store":              {storekind.Memory, membership.Alive, false},
		"a memory store that is down": {storekind.Memory, membership.Down, true},
	} {
		other := membership.Node{Name: "n2", Status: test.status, NodeMeta: membership.NodeMeta{Store: uint8(test.store)}}
		if got := allOnDisk(membership.NewView([]membership.Node{own, other})); got != test.want {
			t.Errorf("beside %s, allOnDisk = %t, want %t", name, got, test.want)
		}
	}
}
