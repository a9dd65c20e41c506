package membership

import (
	"slices"
	"testing"
	"time"
)

// The ring decides which nodes are members. Until it is known, each node's last metadata does.
func TestOnlyMembersAreRememberedLongAfterGoingDown(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	by := rules{keep: time.Minute}
	table := newTable()
	table.recall(map[string]string{"loaded": "10.0.0.4:1", "removed": "10.0.0.5:1"})
	for name, says := range map[string]bool{"member": true, "forgotten": true, "guest": false} {
		table.markUp(Node{Name: name, Gossip: name, NodeMeta: NodeMeta{Member: says}}, now)
		table.markDown(name, now)
	}
	names := func(at time.Time) (known []string) {
		table.snapshot(at, by)
		for _, peer := range table.known() {
			known = append(known, peer.Name)
		}
		return known
	}
	if got := names(now.Add(time.Second)); !slices.Equal(got, []string{"forgotten", "guest", "loaded", "member", "removed"}) {
		t.Errorf("known after a second = %q, want all five nodes", got)
	}
	if got := names(now.Add(time.Hour)); !slices.Equal(got, []string{"forgotten", "loaded", "member", "removed"}) {
		t.Errorf("known after an hour without a ring = %q, want all but guest", got)
	}
	table.keep(map[string]bool{"member": true, "loaded": true})
	if got := names(now.Add(time.Hour)); !slices.Equal(got, []string{"loaded", "member"}) {
		t.Errorf("known with a ring = %q, want only loaded and member", got)
	}
}
