package assembly

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

func TestEarlierReleaseKeepsScansInHashOrder(t *testing.T) {
	t.Parallel()
	r, err := ring.New(ring.Record{Version: 1, Cluster: "c", Partitions: 8, Replicas: 1, Members: []ring.Member{{Name: "member", Weight: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	upgraded := membership.NodeMeta{Store: uint8(storekind.Disk)}
	held := upgraded
	held.Levels.Held = true
	for n, want := range map[membership.Node]bool{
		{Name: "member", Status: membership.Alive, NodeMeta: upgraded}: true,
		{Name: "member", Status: membership.Down, NodeMeta: upgraded}:  true,
		{Name: "member", Status: membership.Alive}:                     false,
		{Name: "member", Status: membership.Down}:                      false,
		{Name: "member", Status: membership.Alive, NodeMeta: held}:     false,
		{Name: "new", Status: membership.Joining}:                      false,
		{Name: "removed", Status: membership.Down}:                     true,
	} {
		if got := allScanByKey(membership.NewView([]membership.Node{n}), r); got != want {
			t.Errorf("%s, %s, store %d: got %t, want %t", n.Name, n.Status, n.Store, got, want)
		}
	}
}
