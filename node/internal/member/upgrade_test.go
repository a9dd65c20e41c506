package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/testkit/ringtest"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

func levels(supported, required, enabled feature.Level) membership.Levels {
	return membership.Levels{Supported: supported, Required: required, Enabled: enabled}
}

func node(name string, status membership.Status, l membership.Levels) membership.Node {
	return membership.Node{Name: name, Status: status, NodeMeta: membership.NodeMeta{
		Storage: uint64(name[0]), Member: status != membership.Joining, Levels: l,
	}}
}

func TestLevelsRiseInTwoPhases(t *testing.T) {
	t.Parallel()
	const up, down, joining = membership.Alive, membership.Down, membership.Joining
	members := []ring.Member{{Name: "a", Storage: 'a'}, {Name: "b", Storage: 'b'}}
	type nodes = []membership.Node
	for name, c := range map[string]struct {
		own, want membership.Levels
		others    nodes
	}{
		"an old member":        {levels(1, 0, 0), levels(1, 0, 0), nodes{node("b", up, levels(0, 0, 0))}},
		"an unknown member":    {levels(1, 0, 0), levels(1, 0, 0), nil},
		"a member is down":     {levels(1, 0, 0), levels(1, 0, 0), nodes{node("b", down, levels(1, 0, 0))}},
		"an old node joins":    {levels(1, 0, 0), levels(1, 0, 0), nodes{node("b", up, levels(1, 0, 0)), node("c", joining, levels(0, 0, 0))}},
		"all support it":       {levels(1, 0, 0), levels(1, 1, 0), nodes{node("b", up, levels(1, 0, 0))}},
		"the lowest in common": {levels(3, 1, 1), levels(3, 2, 1), nodes{node("b", up, levels(2, 1, 1))}},
		"one has not saved it": {levels(1, 1, 0), levels(1, 1, 0), nodes{node("b", up, levels(1, 0, 0))}},
		"all require it":       {levels(1, 1, 0), levels(1, 1, 1), nodes{node("b", up, levels(1, 1, 0))}},
		"a member enabled it":  {levels(1, 0, 0), levels(1, 1, 1), nodes{node("b", down, levels(1, 1, 1))}},
		"a member restarts":    {levels(1, 0, 0), levels(1, 1, 1), nodes{node("b", joining, levels(1, 1, 1))}},
		"it never falls":       {levels(1, 1, 1), levels(1, 1, 1), nodes{node("b", up, levels(0, 0, 0))}},
		"a joiner has no say":  {levels(1, 0, 0), levels(1, 0, 0), nodes{node("b", up, levels(0, 0, 0)), node("c", joining, levels(1, 1, 1))}},
	} {
		view := membership.NewView(append(c.others, node("a", up, c.own)))
		if got := next(c.own, members, view); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestLevelRisesWhileMembersAreAlwaysDown(t *testing.T) {
	t.Parallel()
	const size = 200
	for name, c := range map[string]struct {
		down, old int
		want      feature.Level
	}{
		"1 % is down":             {2, 0, 2},
		"3 % are down":            {6, 0, 1},
		"one that is down runs 1": {2, 1, 1},
	} {
		var members []ring.Member
		var nodes []membership.Node
		for i := range size {
			n := node(fmt.Sprintf("n%03d", i), membership.Alive, levels(2, 1, 1))
			n.Storage = uint64(i + 1)
			if i < c.old {
				n.Levels.Supported = 1
			}
			nodes, members = append(nodes, n), append(members, ring.Member{Name: n.Name, Storage: n.Storage})
		}
		for round := range 4 { // other members are down in each
			for i := range nodes {
				nodes[i].Status = membership.Alive
				if i/c.down == round {
					nodes[i].Status = membership.Down
				}
			}
			view := membership.NewView(slices.Clone(nodes))
			for i := c.old; i < size; i++ {
				if nodes[i].Status == membership.Alive {
					nodes[i].Levels = next(nodes[i].Levels, members, view)
				}
			}
		}
		if got := nodes[size-1].Levels; got != levels(2, c.want, c.want) {
			t.Errorf("%s: got %+v, want level %d", name, got, c.want)
		}
	}
}

// fixedPool is a pool whose view never changes.
type fixedPool struct {
	topology.Pool
	nodes []membership.Node
}

func (p fixedPool) View() *membership.View                { return membership.NewView(p.nodes) }
func (fixedPool) Watch() (<-chan struct{}, func())        { return nil, func() {} }
func (fixedPool) Update(func(*membership.NodeMeta)) error { return nil }

func negotiator(t *testing.T, others ...membership.Node) *Negotiator {
	t.Helper()
	n, err := NewNegotiator(NegotiatorConfig{Pool: fixedPool{nodes: others}, State: func() *topology.State { return nil }}, levels(1, 0, 0))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestDisabledFeatureNamesTheMembersToUpgrade(t *testing.T) {
	t.Parallel()
	n := negotiator(t, node("b", membership.Alive, levels(0, 0, 0)), node("c", membership.Alive, levels(1, 0, 0)), node("d", membership.Alive, levels(0, 0, 0)))
	if err := n.Check(1, "X"); !errors.Is(err, feature.ErrDisabled) || !strings.HasSuffix(err.Error(), "upgrade b, d") {
		t.Errorf("got %v", err)
	}
}

func TestFeatureIsNotCalledDisabledIfTheClusterMayHaveEnabledIt(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]membership.Node{
		"no member is known":                node("b", membership.Joining, levels(1, 1, 1)),
		"the member's level is not adopted": node("b", membership.Alive, levels(1, 1, 1)),
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := negotiator(t, other).Check(1, "X"); !errors.Is(err, errLevelUnsettled) {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}

func TestOldNodeDoesNotMakeAnUpgradedClusterLackALevel(t *testing.T) {
	t.Parallel()
	old := node("c", membership.Joining, levels(0, 0, 0))
	if n := negotiator(t, node("b", membership.Alive, levels(1, 1, 1)), old); n.Lacks(1) || n.Upgrading() {
		t.Error("a node that has yet to adopt the cluster's level would write data as an older build does")
	}
	if !negotiator(t, node("b", membership.Alive, levels(1, 0, 0)), old).Lacks(1) {
		t.Error("a cluster with an old node does not lack the level")
	}
}

func TestOnlyANewClusterIsPendingAndNotForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stuck, upgrading := negotiator(t), negotiator(t)
		upgrading.AssumeOlderData()
		if err := upgrading.Pending(); err != nil {
			t.Errorf("during an upgrade: %v", err)
		}
		<-time.After(time.Hour) // a node may take long to join
		if stuck.Pending() == nil {
			t.Error("a new cluster is not pending")
		}
		<-time.After(pendingLimit)
		if err := stuck.Pending(); err != nil {
			t.Errorf("after the limit: %v", err)
		}
	})
}

func TestRefusesANewerCluster(t *testing.T) {
	t.Parallel()
	if err := negotiator(t, node("b", membership.Alive, levels(2, 2, 0))).Run(t.Context()); !errors.Is(err, feature.ErrTooNew) {
		t.Errorf("got %v", err)
	}
}

func TestConvertsBeforeItRequiresALevel(t *testing.T) {
	t.Parallel()
	r := ringtest.New(t, 1, 'a')
	failure := errors.New("no quorum")
	for name, c := range map[string]struct {
		older      bool
		want, gets membership.Levels
	}{
		"a new cluster has nothing to convert":   {false, levels(2, 2, 0), levels(2, 2, 0)},
		"a failure holds the level back":         {true, levels(2, 2, 0), levels(2, 0, 0)},
		"an enabled level is adopted":            {true, levels(2, 2, 2), levels(2, 2, 2)},
		"a lower enabled level is adopted first": {true, levels(2, 2, 1), levels(2, 1, 1)},
	} {
		n, _ := NewNegotiator(NegotiatorConfig{
			Pool: fixedPool{}, Logger: hclog.NewNullLogger(),
			State:   func() *topology.State { return &topology.State{Confirmed: true, Live: []*ring.Ring{r}} },
			Save:    func(context.Context, membership.Levels) error { return nil },
			Convert: func(context.Context) error { return failure },
		}, levels(2, 0, 0))
		if c.older {
			n.AssumeOlderData()
		}
		if err := n.advance(t.Context(), n.Levels(), c.want); n.Levels() != c.gets || errors.Is(err, failure) != (c.gets != c.want) {
			t.Errorf("%s: got %+v, %v", name, n.Levels(), err)
		}
	}
}
