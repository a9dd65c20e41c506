package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
)

func TestOnlyFailedMembersGetAdviceToRemoveThem(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		down    []uint64
		unmet   bool
		gossip  netdiag.Gossip
		state   State
		removes bool
	}{
		"one stopped":             {down: []uint64{3}, gossip: netdiag.Gossip{Stopped: []string{"s3"}}, state: Degraded},
		"one stopped, one failed": {down: []uint64{2, 3}, gossip: netdiag.Gossip{Stopped: []string{"s3"}}, state: Down},
		"two not met yet":         {down: []uint64{2, 3}, unmet: true, gossip: netdiag.Gossip{Starting: true}, state: Down},
		"two never met":           {down: []uint64{2, 3}, unmet: true, state: Down, removes: true},
		"one failed early":        {down: []uint64{3}, gossip: netdiag.Gossip{Starting: true}, state: Degraded, removes: true},
	} {
		v := sightOf(t, 1, 2, 3)
		v.kill(0, c.down...)
		isUnmet := func(n membership.Node) bool { return c.unmet && n.Status == membership.Down }
		v.Pool = membership.NewView(slices.DeleteFunc(v.Pool.Nodes(), isUnmet)).WithNetwork(c.gossip)
		p := v.Problems()[0]
		removes := strings.Contains(p.Do, "forget") || strings.Contains(p.Do, "--replace")
		if p.State != c.state || removes != c.removes || !strings.HasPrefix(p.Do, "Start") {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

func TestConnectingNodeDoesNotCallTheOthersDown(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	self := v.Pool.Nodes()[0]
	self.Status = membership.Joining
	v.Pool = membership.NewView([]membership.Node{self}).WithNetwork(netdiag.Gossip{Starting: true})
	if p := v.Problems()[0]; !p.Transient || !strings.HasPrefix(p.What, "s1 is starting") {
		t.Errorf("the first problem is %+v", p)
	}
}

func TestNewClusterAsksForNodesOnlyIfTooFewAreRunning(t *testing.T) {
	t.Parallel()
	for third, transient := range map[netdiag.Outcome]bool{netdiag.Answered: true, netdiag.Silent: false} {
		v := sightOf(t, 1)
		v.Expects = true
		seeds := []netdiag.Seed{{Addr: "s2:7946", Outcome: netdiag.Answered}, {Addr: "s3:7946", Outcome: third}}
		v.Pool = v.Pool.WithNetwork(netdiag.Gossip{Starting: true, Seeds: seeds})
		if p := v.Problems()[0]; p.State != Degraded || p.Transient != transient {
			t.Errorf("the third seed is %q: %+v", third, p)
		}
	}
}
