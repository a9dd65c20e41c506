package member

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestReachesTheFloor(t *testing.T) {
	t.Parallel()
	const up, down = membership.Alive, membership.Down
	r, err := ring.New(ring.Record{Partitions: 1, Replicas: 1, Members: []ring.Member{
		{Name: "a", Storage: 'a', Weight: 1}, {Name: "b", Storage: 'b', Weight: 1}, {Name: "c", Storage: 'c', Weight: 1},
	}})
	if err != nil {
		t.Fatal(err)
	}
	floor, fresh := levels(3, 3, 3), levels(3, 3, 0)
	none := []feature.Level(nil)
	for name, c := range map[string]struct {
		own, want   membership.Levels
		other       membership.Node // The third member has never been seen.
		unconfirmed bool
		failure     error
		from        []feature.Level // of the migrations
	}{
		"a majority migrates":                {own: levels(3, 0, 0), other: node("b", up, levels(3, 0, 0)), want: floor, from: []feature.Level{0}},
		"no majority":                        {own: levels(3, 0, 0), other: node("b", down, levels(3, 0, 0)), unconfirmed: true, want: levels(3, 0, 0), from: none},
		"the migration fails":                {own: levels(3, 1, 1), other: node("b", up, levels(3, 1, 1)), failure: errors.New("no quorum"), want: levels(3, 1, 1), from: []feature.Level{1}},
		"another member has a higher level":  {own: levels(3, 0, 0), other: node("b", up, levels(3, 1, 1)), want: floor, from: []feature.Level{1}},
		"a required level may be enabled":    {own: levels(3, 1, 0), other: node("b", up, levels(3, 1, 0)), want: floor, from: []feature.Level{1}},
		"a new member proves no migration":   {own: levels(3, 0, 0), other: node("b", up, fresh), want: floor, from: []feature.Level{0}},
		"a hold does not delay it":           {own: held(levels(3, 2, 2)), other: node("b", up, held(levels(3, 2, 2))), want: held(floor), from: []feature.Level{2}},
		"another member has migrated":        {own: levels(3, 0, 0), other: node("b", down, floor), unconfirmed: true, want: floor, from: none},
		"a new cluster has lost a member":    {own: fresh, other: node("b", up, fresh), want: floor, from: none},
		"the negotiation was cut short":      {own: levels(3, 3, 2), other: node("b", up, levels(3, 3, 2)), want: floor, from: none},
		"a new member knows no majority":     {own: fresh, other: node("d", up, fresh), want: fresh, from: none},
		"a new member waits for a migration": {own: fresh, other: node("b", down, levels(3, 0, 0)), want: fresh, from: none},
	} {
		synctest.Test(t, func(t *testing.T) {
			var from []feature.Level
			saved := c.own
			n, err := NewNegotiator(NegotiatorConfig{
				Pool: fixedPool{nodes: []membership.Node{node("a", up, c.own), c.other}}, Logger: hclog.NewNullLogger(),
				State: func() *topology.State { return &topology.State{Confirmed: !c.unconfirmed, Live: []*ring.Ring{r}} },
				Save: func(_ context.Context, l membership.Levels) error {
					saved = l
					return nil
				},
				Migrate: func(_ context.Context, level feature.Level) error {
					from = append(from, level)
					return c.failure
				},
			}, c.own)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // Run makes one round.
			if err := n.Run(ctx); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if n.Levels() != c.want || saved != c.want || !slices.Equal(from, c.from) {
				t.Errorf("%s: got %+v, saved %+v, migrated from %v; want %+v and %v", name, n.Levels(), saved, from, c.want, c.from)
			}
			refuses := errors.Is(n.Migrating(), ErrNotReady)
			if refuses != (c.want.Enabled < feature.Floor) {
				t.Errorf("%s: clients get %v at %+v", name, n.Migrating(), c.want)
			}
		})
	}
}

func TestRefusesAnOlderCluster(t *testing.T) {
	t.Parallel()
	const up, down, joining = membership.Alive, membership.Down, membership.Joining
	floor, fresh := levels(3, 3, 3), levels(3, 3, 0)
	running := func(version, name string, status membership.Status, l membership.Levels) membership.Node {
		n := node(name, status, l)
		n.Software = version
		n.Obsolete = slices.Contains([]string{"0.2.0", "0.5.0", "0.14.0"}, version)
		return n
	}
	current := func(name string, l membership.Levels) membership.Node {
		return running(feature.CurrentRelease, name, up, l)
	}
	const last = "0.15.0-dev+b5460e4593a2"
	type nodes = []membership.Node
	for name, c := range map[string]struct {
		own     membership.Levels
		hasRing bool
		others  nodes
		blames  string // empty if the node stays
	}{
		"the first node of an old cluster": {levels(3, 2, 2), true, nodes{running("0.5.0", "b", up, levels(2, 2, 2))}, "b (0.5.0)"},
		"one old member is left running":   {levels(3, 0, 0), true, nodes{current("b", levels(3, 0, 0)), running("0.2.0", "c", up, levels(0, 0, 0))}, "c (0.2.0)"},
		"the old members are down":         {levels(3, 2, 2), true, nodes{running("0.5.0", "b", down, levels(2, 2, 2))}, ""},
		"an old node that is no member":    {levels(3, 2, 2), true, nodes{running("0.5.0", "d", up, levels(2, 2, 2))}, ""},
		"an old member returns":            {floor, true, nodes{running("0.2.0", "c", up, levels(0, 0, 0))}, ""},
		"a late node beside an old member": {levels(3, 0, 0), true, nodes{current("b", floor), running("0.2.0", "c", up, levels(0, 0, 0))}, ""},
		"a majority runs 0.14.0":           {floor, true, nodes{running("0.14.0", "b", up, floor), running("0.14.0", "c", up, floor)}, "b (0.14.0), c (0.14.0)"},
		"a minority runs 0.14.0":           {floor, true, nodes{running("0.14.0", "c", up, floor)}, ""},
		"a new node joins an old cluster":  {fresh, false, nodes{running("0.14.0", "b", up, floor)}, "b (0.14.0)"},
		"an old node joins a new one":      {fresh, false, nodes{running("0.5.0", "b", joining, levels(2, 0, 0))}, ""},
		"0.15.0 has yet to migrate too":    {levels(3, 0, 0), true, nodes{running(last, "b", up, levels(3, 0, 0))}, ""},
	} {
		var members []ring.Member
		self := running(feature.CurrentRelease, "a", joining, c.own)
		if c.hasRing {
			members = []ring.Member{{Name: "a", Storage: 'a'}, {Name: "b", Storage: 'b'}, {Name: "c", Storage: 'c'}}
		}
		err := refuseOlderCluster(c.own, members, membership.NewView(append(c.others, self)))
		switch {
		case c.blames == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case c.blames != "" && (!errors.Is(err, ErrOlderCluster) || !strings.Contains(err.Error(), ": "+c.blames+";")):
			t.Errorf("%s: got %v, want an error that names %s", name, err, c.blames)
		}
	}
}

func TestMigrationYieldsToAnObsoleteMemberThatStarts(t *testing.T) {
	t.Parallel()
	own := levels(3, 0, 0)
	r := ringtest.New(t, 3, 1, 2, 3)
	pool := &fixedPool{}
	n, err := NewNegotiator(NegotiatorConfig{
		Pool: pool, Logger: hclog.NewNullLogger(),
		State: func() *topology.State { return &topology.State{Confirmed: true, Live: []*ring.Ring{r}} },
		Save:  func(context.Context, membership.Levels) error { return nil },
		Migrate: func(context.Context, feature.Level) error {
			late := node(r.Members()[2].Name, membership.Alive, own)
			late.Obsolete = true
			pool.nodes = []membership.Node{late}
			return nil
		},
	}, own)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.migrate(t.Context(), own, 0); !errors.Is(err, ErrOlderCluster) || n.Levels() != own {
		t.Errorf("got %v and %+v, want ErrOlderCluster and no change", err, n.Levels())
	}
}

func TestRefusedNodeLeavesANewStoreToTheOlderRelease(t *testing.T) {
	t.Parallel()
	old := node("b", membership.Alive, levels(2, 2, 2))
	old.Obsolete = true
	var saved []membership.Levels
	n, err := NewNegotiator(NegotiatorConfig{
		Pool: fixedPool{nodes: []membership.Node{old}}, Logger: hclog.NewNullLogger(),
		State: func() *topology.State { return nil },
		Save: func(_ context.Context, l membership.Levels) error {
			saved = append(saved, l)
			return nil
		},
	}, levels(3, 0, 0))
	if err == nil {
		err = n.StartAtFloor(t.Context())
	}
	if err == nil {
		err = n.Run(t.Context())
	}
	if want := []membership.Levels{levels(3, 3, 0), levels(3, 0, 0)}; !errors.Is(err, ErrOlderCluster) || !slices.Equal(saved, want) {
		t.Errorf("got %v after saving %+v, want ErrOlderCluster after %+v", err, saved, want)
	}
}
