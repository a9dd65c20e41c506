package assembly

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/testkit/ringtest"
	"github.com/thunderdb/thunderdb/membership"
)

func TestClusterValueLimitIsTheSmallest(t *testing.T) {
	t.Parallel()
	r := ringtest.New(t, 1, 1, 2)
	node := func(name string, status membership.Status, valueMiB uint8, level uint32) membership.Node {
		return membership.Node{Name: name, Status: status, NodeMeta: membership.NodeMeta{ValueMiB: valueMiB, Levels: membership.Levels{Enabled: level}}}
	}
	self, upgrading := node("s1", membership.Alive, 16, 2), node("s1", membership.Alive, 16, 1)
	holding := upgrading
	holding.Levels = membership.Levels{Required: 1, Enabled: 1, Held: true}
	for name, test := range map[string]struct {
		nodes []membership.Node
		want  int
	}{
		"a member with more":           {[]membership.Node{self, node("s2", membership.Alive, 64, 2)}, 16},
		"a small member that is down":  {[]membership.Node{self, node("s2", membership.Down, 3, 2)}, 3},
		"a small joining node":         {[]membership.Node{self, node("new", membership.Joining, 3, 0)}, 3},
		"a small node that has left":   {[]membership.Node{self, node("old", membership.Down, 3, 2)}, 16},
		"an earlier release":           {[]membership.Node{upgrading, node("s2", membership.Alive, 0, 1)}, 1},
		"level 1 is held":              {[]membership.Node{holding, node("s2", membership.Alive, 16, 1)}, 1},
		"an unknown member, upgrading": {[]membership.Node{upgrading}, 1},
	} {
		if got := clusterValue("s1", membership.NewView(test.nodes), r); got != test.want*mib {
			t.Errorf("%s: got %d bytes, want %d MiB", name, got, test.want)
		}
	}
}
