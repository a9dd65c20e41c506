package assembly

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
)

func TestKeyOrderIsPreferredOnlyAmongEqualNodes(t *testing.T) {
	t.Parallel()
	own := membership.Node{Name: "n1", Status: membership.Alive, NodeMeta: membership.NodeMeta{Store: uint8(storekind.Disk), Software: "0.10.0"}}
	for name, test := range map[string]struct {
		change func(*membership.Node)
		want   derived.KeyOrderCost
	}{
		"an equal node":        {func(*membership.Node) {}, derived.LookupPerKey},
		"another release":      {func(n *membership.Node) { n.Software = "0.9.0" }, derived.ReadPerKey},
		"a held feature level": {func(n *membership.Node) { n.Levels.Held = true }, derived.ReadPerKey},
		"a memory store":       {func(n *membership.Node) { n.Store = uint8(storekind.Memory) }, derived.ScanPerPage},
	} {
		other := own
		other.Name = "n2"
		test.change(&other)
		if got := clusterKeyOrderCost(derived.LookupPerKey, "n1", membership.NewView([]membership.Node{own, other})); got != test.want {
			t.Errorf("beside %s, the cost is %d, want %d", name, got, test.want)
		}
	}
}
