package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/membership"
)

// deploy makes only s1 report a deployment, as in a cluster of mixed releases.
func (v *View) deploy(d Deployment) {
	stats := v.Stats["s1"]
	stats.Deployment = d
	v.Stats["s1"] = stats
}

func TestAdviceNamesTheStartCommand(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		deployment Deployment
		down       []uint64
		want       string
	}{
		{Compose, []uint64{3}, "Start it with `docker compose restart added`. "},
		{Compose, []uint64{2, 3}, "Start s2 and s3 with `docker compose restart added`. "},
		{ComposeMachines, []uint64{3}, "Start it with `docker compose up -d` on its machine. "},
		{ComposeMachines, []uint64{2, 3}, "Start s2 and s3 with `docker compose up -d` on their machines. "},
		{"of-a-later-release", []uint64{3}, "Start it. "},
	} {
		v := sightOf(t, 1, 2, 3)
		v.deploy(test.deployment)
		v.kill(0, test.down...)
		if got := v.Problems()[0].Do; !strings.HasPrefix(got, test.want) {
			t.Errorf("got %q, want it to start with %q", got, test.want)
		}
	}
}

func TestWarnsOfMembersInOneContainer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		deployment Deployment
		down       []uint64
		want       []string
	}{
		"one container":            {deployment: Compose, want: []string{"s4 and s5 share one container, so they fail together"}},
		"a reused address":         {deployment: Compose, down: []uint64{4}},
		"processes on one machine": {},
	} {
		v := sightOf(t, 1, 2, 3, 4, 5)
		nodes := slices.Clone(v.Pool.Nodes())
		nodes[4].Gossip = "s4:40000"
		v.Pool = membership.NewView(nodes)
		v.deploy(test.deployment)
		v.kill(0, test.down...)
		var got []string
		for _, p := range v.Problems() {
			if p.Warning == "container" && p.State == OK {
				got = append(got, p.What)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
