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
		"an old member":        {levels(4, 3, 3), levels(4, 3, 3), nodes{node("b", up, levels(3, 3, 3))}},
		"an unknown member":    {levels(4, 3, 3), levels(4, 3, 3), nil},
		"a member is down":     {levels(4, 3, 3), levels(4, 3, 3), nodes{node("b", down, levels(4, 3, 3))}},
		"an old node joins":    {levels(4, 3, 3), levels(4, 3, 3), nodes{node("b", up, levels(4, 3, 3)), node("c", joining, levels(3, 3, 3))}},
		"all support it":       {levels(4, 3, 3), levels(4, 4, 3), nodes{node("b", up, levels(4, 3, 3))}},
		"the lowest in common": {levels(6, 4, 4), levels(6, 5, 4), nodes{node("b", up, levels(5, 4, 4))}},
		"one has not saved it": {levels(4, 4, 3), levels(4, 4, 3), nodes{node("b", up, levels(4, 3, 3))}},
		"all require it":       {levels(4, 4, 3), levels(4, 4, 4), nodes{node("b", up, levels(4, 4, 3))}},
		"a member enabled it":  {levels(4, 3, 3), levels(4, 4, 4), nodes{node("b", down, levels(4, 4, 4))}},
		"a member restarts":    {levels(4, 3, 3), levels(4, 4, 4), nodes{node("b", joining, levels(4, 4, 4))}},
		"it never falls":       {levels(4, 4, 4), levels(4, 4, 4), nodes{node("b", up, levels(3, 3, 3))}},
		"a joiner has no say":  {levels(4, 3, 3), levels(4, 3, 3), nodes{node("b", up, levels(3, 3, 3)), node("c", joining, levels(4, 4, 4))}},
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
		"1 % is down":             {2, 0, 5},
		"3 % are down":            {6, 0, 4},
		"one that is down runs 4": {2, 1, 4},
	} {
		var members []ring.Member
		var nodes []membership.Node
		for i := range size {
			n := node(fmt.Sprintf("n%03d", i), membership.Alive, levels(5, 4, 4))
			n.Storage = uint64(i + 1)
			if i < c.old {
				n.Levels.Supported = 4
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
		if got := nodes[size-1].Levels; got != levels(5, c.want, c.want) {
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
	n, err := NewNegotiator(NegotiatorConfig{Pool: fixedPool{nodes: others}, State: func() *topology.State { return nil }}, levels(4, 3, 3))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// failingKeeper is a store that fails its first call.
type failingKeeper struct{ calls int }

func (k *failingKeeper) LetClaimsWait() error {
	k.calls++
	if k.calls == 1 {
		return errors.New("the disk is full")
	}
	return nil
}

func TestClaimsWaitOnlyOnceTheirLevelIsEnabled(t *testing.T) {
	t.Parallel()
	for _, enabled := range []feature.Level{feature.QuickWrites - 1, feature.QuickWrites} {
		synctest.Test(t, func(t *testing.T) {
			store := new(failingKeeper)
			cfg := NegotiatorConfig{Pool: fixedPool{}, State: func() *topology.State { return nil }, Claims: store, Logger: hclog.NewNullLogger()}
			n, err := NewNegotiator(cfg, levels(feature.Supported, feature.QuickWrites, enabled))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := n.Run(ctx); err != nil {
				t.Fatal(err)
			}
			if succeeded := store.calls > 1; succeeded != (enabled == feature.QuickWrites) {
				t.Errorf("at level %d, the store was called %d times", enabled, store.calls)
			}
		})
	}
}

func TestDisabledFeatureNamesTheMembersToUpgrade(t *testing.T) {
	t.Parallel()
	n := negotiator(t, node("b", membership.Alive, levels(3, 3, 3)), node("c", membership.Alive, levels(4, 3, 3)), node("d", membership.Alive, levels(3, 3, 3)))
	if err := n.Check(4, "X"); !errors.Is(err, feature.ErrDisabled) || !strings.HasSuffix(err.Error(), "upgrade b, d") {
		t.Errorf("got %v", err)
	}
}

func TestFeatureIsNotCalledDisabledIfTheClusterMayHaveEnabledIt(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]membership.Node{
		"no member is known":                node("b", membership.Joining, levels(4, 4, 4)),
		"the member's level is not adopted": node("b", membership.Alive, levels(4, 4, 4)),
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := negotiator(t, other).Check(4, "X"); !errors.Is(err, errLevelUnsettled) {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}

func TestRefusesANewerCluster(t *testing.T) {
	t.Parallel()
	if err := negotiator(t, node("b", membership.Alive, levels(5, 5, 3))).Run(t.Context()); !errors.Is(err, feature.ErrTooNew) {
		t.Errorf("got %v", err)
	}
}
