package assembly

import (
	"testing"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestClusterValueLimitIsTheSmallest(t *testing.T) {
	t.Parallel()
	r := ringtest.New(t, 1, 1, 2)
	node := func(name string, status membership.Status, valueMiB uint8) membership.Node {
		return membership.Node{Name: name, Status: status, NodeMeta: membership.NodeMeta{ValueMiB: valueMiB}}
	}
	self := node("s1", membership.Alive, 16)
	for name, test := range map[string]struct {
		nodes []membership.Node
		want  int
	}{
		"a member with more":          {[]membership.Node{self, node("s2", membership.Alive, 64)}, 16},
		"a small member that is down": {[]membership.Node{self, node("s2", membership.Down, 3)}, 3},
		"a small joining node":        {[]membership.Node{self, node("new", membership.Joining, 3)}, 3},
		"a small node that has left":  {[]membership.Node{self, node("old", membership.Down, 3)}, 16},
		"a member below 1 MiB":        {[]membership.Node{self, node("s2", membership.Alive, 0)}, 1},
		"an unknown member":           {[]membership.Node{self}, 16},
	} {
		if got := clusterValue(membership.NewView(test.nodes), r); got != test.want*mib {
			t.Errorf("%s: got %d bytes, want %d MiB", name, got, test.want)
		}
	}
}
