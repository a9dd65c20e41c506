package member

import (
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

func held(l membership.Levels) membership.Levels {
	l.Held = true
	return l
}

func TestHoldKeepsTheLevelOfAnExistingCluster(t *testing.T) {
	t.Parallel()
	r, err := ring.New(ring.Record{Partitions: 1, Replicas: 1, Members: []ring.Member{
		{Name: "a", Storage: 'a', Weight: 1}, {Name: "b", Storage: 'b', Weight: 1},
	}})
	if err != nil {
		t.Fatal(err)
	}
	state := func() *topology.State { return &topology.State{Confirmed: true, Live: []*ring.Ring{r}} }
	empty := levels(4, 3, 0)
	upgraded := levels(4, 3, 3)
	for name, c := range map[string]struct {
		hold             bool
		own, other, want membership.Levels
	}{
		"this node holds":            {true, held(upgraded), upgraded, held(upgraded)},
		"another node holds":         {false, upgraded, held(upgraded), upgraded},
		"no node holds":              {false, upgraded, upgraded, levels(4, 4, 3)},
		"an empty store":             {true, empty, upgraded, held(upgraded)},
		"a new cluster":              {true, empty, empty, levels(4, 4, 3)},
		"a new cluster of old nodes": {true, empty, levels(3, 3, 0), upgraded},
		"the hold comes too late":    {true, held(upgraded), levels(4, 4, 4), held(levels(4, 4, 4))},
	} {
		n := &Negotiator{cfg: NegotiatorConfig{State: state, Hold: c.hold}}
		view := membership.NewView([]membership.Node{node("a", membership.Alive, c.own), node("b", membership.Alive, c.other)})
		if got := n.wanted(c.own, n.members(), view); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestHeldFeatureSaysHowToEndTheHold(t *testing.T) {
	t.Parallel()
	n := negotiator(t, node("b", membership.Alive, held(levels(4, 3, 3))), node("c", membership.Alive, levels(4, 3, 3)))
	if err := n.Check(4, "X"); !errors.Is(err, feature.ErrDisabled) || !strings.Contains(err.Error(), "restart b without THUNDERDB_HOLD_FEATURE_LEVEL") {
		t.Errorf("got %v", err)
	}
}
