package coordinator_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// choices is how each kind of read treats one member.
type choices struct {
	readOrder   string // the reference member with which a quorum read ranks it, or "never"
	direct      bool   // a direct read may ask it
	holders     string // when a search for holders asks it: "first", "last" or "never"
	zone        bool   // its zone may attract forwarded reads
	coordinator string // the reference member with which it ranks as a coordinator
}

func TestSignalsDecideTheRouteOfAReadAndItsCoordinator(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		member, signals string
		want            choices
	}{
		{"peer", "", choices{"healthy", true, "first", true, "healthy"}},
		{"peer", "zonePaused", choices{"healthy", true, "first", false, "healthy"}},
		{"peer", "lagging", choices{"lagging", true, "first", false, "healthy"}},
		{"peer", "stalled", choices{"lagging", true, "first", false, "suspect"}},
		{"peer", "slow", choices{"slow", false, "last", true, "slow"}},
		{"peer", "overdue", choices{"overdue", false, "last", false, "healthy"}},
		{"peer", "suspect", choices{"suspect", false, "never", true, "suspect"}},
		{"peer", "ahead", choices{"healthy", true, "first", true, "suspect"}},
		{"peer", "cutOff", choices{"healthy", true, "first", true, "suspect"}},
		{"peer", "down", choices{"never", true, "never", true, "suspect"}},
		{"peer", "lagging slow", choices{"slow", false, "last", false, "slow"}},
		{"peer", "lagging overdue", choices{"overdue", false, "last", false, "healthy"}},
		{"peer", "lagging suspect", choices{"suspect", false, "never", false, "suspect"}},
		{"peer", "stalled slow", choices{"slow", false, "last", false, "suspect"}},
		{"peer", "slow overdue", choices{"overdue", false, "last", false, "slow"}},
		{"peer", "slow suspect", choices{"suspect", false, "never", true, "suspect"}},
		{"peer", "slow cutOff", choices{"slow", false, "last", true, "suspect"}},
		{"peer", "overdue suspect", choices{"suspect", false, "never", false, "suspect"}},
		{"peer", "overdue down", choices{"never", false, "never", false, "suspect"}},
		{"peer", "slow down", choices{"never", true, "never", true, "suspect"}},

		{"self", "", choices{"healthy", true, "first", true, "healthy"}},
		{"self", "zonePaused", choices{"healthy", true, "first", false, "healthy"}},
		{"self", "lagging", choices{"lagging", true, "first", true, "healthy"}},
		{"self", "stalled", choices{"lagging", true, "first", true, "suspect"}},
		{"self", "slow", choices{"healthy", false, "last", true, "slow"}},
		{"self", "overdue", choices{"overdue", false, "last", false, "healthy"}},
		{"self", "unconfirmed", choices{"healthy", true, "first", true, "suspect"}},
		{"self", "backfilling", choices{"healthy", true, "first", true, "suspect"}},
		{"self", "full", choices{"healthy", true, "first", true, "suspect"}},
		{"self", "lagging slow", choices{"lagging", false, "last", true, "slow"}},
		{"self", "lagging overdue", choices{"overdue", false, "last", false, "healthy"}},
		{"self", "stalled slow", choices{"lagging", false, "last", true, "suspect"}},
		{"self", "slow overdue", choices{"overdue", false, "last", false, "slow"}},
		{"self", "slow full", choices{"healthy", false, "last", true, "suspect"}},
	} {
		t.Run(test.member+" "+test.signals, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newIdleNode(t)
				for signal := range strings.FieldsSeq(test.signals) {
					n.raise(test.member, signal)
				}
				if got := n.choicesFor(test.member); got != test.want {
					t.Errorf("got %+v, want %+v", got, test.want)
				}
			})
		})
	}
}

// choicesFor observes how the node treats a member.
func (n *idleNode) choicesFor(name string) (c choices) {
	plan := n.planOf(name)
	c.readOrder = n.placeInReadOrder(name, &plan)
	c.direct = !coordinator.AnyImpaired(n.Coordinator, &plan, []int{0})
	c.zone = n.Transport.Rank(plan.Members[0], ranking.ForZone) == ranking.Healthy
	c.coordinator = n.placeAmongCoordinators(name)
	c.holders = n.turnAmongHolders(name, &plan) // This comes last, because its calls change the signals.
	return c
}

// planOf returns a plan whose replicas are a member and then the references.
func (n *idleNode) planOf(name string) topology.ReplicaPlan {
	plan := topology.ReplicaPlan{Self: -1}
	if name == "self" {
		plan.Self = 0
	}
	for at, name := range append([]string{name}, references...) {
		plan.Members = append(plan.Members, n.member(name))
		plan.Read.Of = plan.Read.Of.With(at)
	}
	plan.Read.Need = len(references)
	plan.Write = quorum.Joint{plan.Read}
	return plan
}

func (n *idleNode) placeInReadOrder(name string, plan *topology.ReplicaPlan) string {
	order, _ := coordinator.ReadOrder(n.Transport, plan, time.Now(), nil)
	var names []string
	for _, at := range order {
		names = append(names, plan.Members[at].Name)
	}
	return nextAfter(name, names, references)
}

func (n *idleNode) placeAmongCoordinators(name string) string {
	r := n.Ring()
	for i := 0; ; i++ {
		key := fmt.Append(nil, "k", i)
		if r.Members()[r.Owner(key)].Name == name {
			return nextAfter(name, n.substrate.Replicas(key), []string{"healthy", "slow", "suspect"})
		}
	}
}

// nextAfter returns the first of some references that follows a name. A member that was listed first stays ahead of its
// equals, so that reference has the same rank.
func nextAfter(name string, order, references []string) string {
	at := slices.Index(order, name)
	if at < 0 {
		return "never"
	}
	for _, next := range order[at+1:] {
		if slices.Contains(references, next) {
			return next
		}
	}
	return "none"
}

func (n *idleNode) turnAmongHolders(name string, plan *topology.ReplicaPlan) string {
	writeQuorum := plan.Read.Of &^ quorum.Mask(0).With(0)
	n.FindHolders(n.t.Context(), plan, writeQuorum)
	if n.wasCalled(name) {
		return "first"
	}
	n.FindHolders(n.t.Context(), plan, 0)
	if n.wasCalled(name) {
		return "last"
	}
	return "never"
}
