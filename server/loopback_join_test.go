package server

import (
	"testing"

	"github.com/thunderdb/thunderdb/membership"
)

func TestRemoteMember(t *testing.T) {
	t.Parallel()
	view := membership.NewView([]membership.Node{
		{Name: "loopback", Gossip: "127.0.0.1:7956"},
		{Name: "lan", Gossip: "10.0.0.1:7946"},
		{Name: "nat", Gossip: "192.0.2.1:7966"},
		{Name: "remote", Gossip: "10.0.0.2:7946"},
	})
	answersHere := func(n membership.Node) bool { return n.Name == "nat" }
	for name, c := range map[string]struct {
		members, seeds []string
		want           string
	}{
		"all on this machine":    {members: []string{"loopback", "lan", "nat"}},
		"a stale seed":           {members: []string{"lan"}, seeds: []string{"10.0.0.3:7946"}},
		"a local member is down": {members: []string{"nat", "gone"}, seeds: []string{"10.0.0.1:7946", "192.0.2.1:7976"}},
		"a remote member":        {members: []string{"lan", "remote"}, want: "the member remote at 10.0.0.2:7946"},
		"a remote member is down": {
			members: []string{"lan", "gone"}, seeds: []string{"10.0.0.1:7946", "10.0.0.3:7946"},
			want: "the member gone is down, and the seed 10.0.0.3:7946",
		},
	} {
		if got := twoNetworks(c.seeds, nil).remoteMember(c.members, view, answersHere); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
