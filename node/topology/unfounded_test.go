package topology

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
)

// freshPool returns n1 and its view of the nodes n1 to n<up>, none of which is in a cluster. The DNS
// name db lists the first of them.
func freshPool(up, listed int) (*membership.Node, *membership.View) {
	var nodes []membership.Node
	var seeds []membership.Seed
	var network netdiag.Gossip
	for i := range up {
		boot := uint64(i + 1)
		addr := fmt.Sprintf("10.0.0.%d:7946", boot)
		nodes = append(nodes, membership.Node{Name: fmt.Sprint("n", boot), NodeMeta: membership.NodeMeta{Boot: boot}, Status: membership.Joining})
		if i < listed {
			seeds = append(seeds, membership.Seed{Addr: addr, Boot: boot})
			network.Seeds = append(network.Seeds, netdiag.Seed{Given: "db", Addr: addr, Outcome: netdiag.Answered, Listed: true})
		}
	}
	self := nodes[0]
	return &self, membership.NewView(nodes).WithSeeds(seeds).WithNetwork(network)
}

func wantUnfounded(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("unfounded = %v, want %q", err, want)
	}
}

func TestBootstrapExpectWaitsForThatManyNodes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		expect, up, listed int
		want               string
	}{
		"the name lists only this node":  {expect: 3, up: 1, listed: 1, want: "waits for 3 nodes, and has found 1"},
		"a majority is not enough":       {expect: 3, up: 2, listed: 2, want: "waits for 3 nodes, and has found 2"},
		"all are up":                     {expect: 3, up: 3, listed: 3},
		"the others have this seed":      {expect: 3, up: 3},
		"one node does not wait for DNS": {expect: 1, up: 1, listed: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := &Keeper{cfg: Config{Name: "n1", Founder: true, FoundingWait: 5 * time.Second, Replicas: 3, Expect: c.expect}}
			wantUnfounded(t, k.unfounded(freshPool(c.up, c.listed)), c.want)
		})
	}
}

func TestBootstrapWaitsAMinuteForANameWithFewAddresses(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			k := &Keeper{cfg: Config{Name: "n1", Founder: true, FoundingWait: 5 * time.Second, Replicas: replicas}}
			self, view := freshPool(1, 1)
			k.updateTimers(view, false)
			time.Sleep(59 * time.Second)
			k.updateTimers(view, false)
			wantUnfounded(t, k.unfounded(self, view), "--join db gives only 1 address, so this node waits another 6s")
			time.Sleep(time.Second)
			wantUnfounded(t, k.unfounded(self, view), "")
		})
	}
}

func TestEachChangeOfAShortListRestartsTheWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := &Keeper{cfg: Config{Name: "n1", Founder: true, FoundingWait: 5 * time.Second, Replicas: 3}}
		_, first := freshPool(1, 1)
		k.updateTimers(first, false)
		time.Sleep(time.Hour)
		self, second := freshPool(2, 2)
		wantUnfounded(t, k.unfounded(self, second), "gives only 2 addresses")
		wantUnfounded(t, k.unfounded(freshPool(3, 3)), "")
	})
}

// A seed that fails may belong to a cluster, so bootstrapping could create a second one.
func TestAFailedSeedIsNamedWithoutAdviceToBootstrap(t *testing.T) {
	t.Parallel()
	for outcome, want := range map[netdiag.Outcome]string{
		netdiag.Unresolved:  "does not resolve. Correct the name",
		netdiag.Refused:     "refuses connections. Start the seed node",
		netdiag.Unreachable: "is unreachable. Check that the seed's host is up",
		netdiag.HTTPPort:    "is an HTTP port, not a gossip port. Set --join",
		netdiag.PeerPort:    "is a peer port, not a gossip port. Set --join",
	} {
		for _, founder := range []bool{false, true} {
			self, view := freshPool(1, 0)
			view = view.WithSeeds([]membership.Seed{{Addr: "10.0.0.9:1"}})
			view = view.WithNetwork(netdiag.Gossip{Seeds: []netdiag.Seed{{Given: "10.0.0.9:1", Outcome: outcome}}})
			err := (&Keeper{cfg: Config{Name: "n1", Founder: founder}}).unfounded(self, view)
			wantUnfounded(t, err, "the seed 10.0.0.9:1 "+want)
			why, _ := errors.AsType[*Unfounded](err)
			if advice := why.Do; strings.Contains(advice, "bootstrap") || strings.Contains(advice, "omit") {
				t.Errorf("%s: the advice %q could create a second cluster", outcome, advice)
			}
		}
	}
}
