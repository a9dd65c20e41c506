package nodetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// outage is a fault during which a majority collects tombstones.
type outage struct {
	needs []gcrule.Rule // its histories fail without each of these
	run   func(c *Cluster, a, b, away string)
}

var outages = map[string]outage{
	"pause": {nil, func(c *Cluster, a, _, away string) {
		c.Pause(away)
		c.Pass(3 * time.Second)
		c.Resume(away)
		c.Pause(a)
		c.Pass(2 * time.Second)
		c.Resume(a)
	}},
	"partition": {[]gcrule.Rule{gcrule.Outrank, gcrule.Discard}, func(c *Cluster, a, b, away string) {
		c.Partition([]string{away}, []string{a, b})
		c.Pass(3 * time.Second)
		c.Heal()
		c.Partition([]string{a}, []string{away, b})
		c.Pass(2 * time.Second)
		c.Heal()
	}},
	"old snapshot": {[]gcrule.Rule{gcrule.Persist}, func(c *Cluster, a, b, away string) {
		old := c.snapshot(away)
		c.Pass(3 * time.Second)
		c.Kill(away)
		c.Pass(time.Second) // what only it and one other held reaches the third
		c.Kill(a)
		c.Kill(b)
		c.restore(away, old)
		c.Restart(away)
		c.Restart(b)
		c.Pass(2 * time.Second)
		c.Restart(a)
	}},
	// Writes reach a majority after the others have collected.
	"slow writes": {[]gcrule.Rule{gcrule.Threshold}, func(c *Cluster, a, b, away string) {
		c.Network().Partition(Break, []string{away}, []string{a})
		c.Network().Transit(away, b, Transit{Delay: 220 * time.Millisecond})
		c.Pass(4 * time.Second)
		c.Network().Transit(away, b, *c.opts.Transit)
		c.Heal()
		c.Partition([]string{b}, []string{a, away})
		c.Pass(2 * time.Second)
		c.Heal()
	}},
	// One of the remaining replicas lacks acknowledged writes.
	"full store": {[]gcrule.Rule{gcrule.Compare}, func(c *Cluster, a, b, away string) {
		c.FailStore(a, kv.ErrFull)
		c.Pass(time.Second)
		c.Kill(away)
		c.Pass(2 * time.Second)
		c.Kill(b)
		c.FailStore(a, nil)
		c.Restart(away)
		c.Pass(2 * time.Second)
		c.Restart(b)
	}},
	"rebalance": {[]gcrule.Rule{gcrule.Inherit}, func(c *Cluster, _, _, away string) {
		c.Kill(away)
		c.Pass(3 * time.Second)
		c.Start("n4")
		c.Start("n5")
		c.Pass(time.Second)
		c.Restart(away)
	}},
	"stalled rebalance": {nil, func(c *Cluster, _, _, away string) {
		c.Pause(away)
		c.Pass(time.Second)
		c.Start("n4")
		c.Pass(6 * time.Second)
		c.Resume(away)
	}},
}

// outageHistory runs an outage under load, and returns what the two checks have found: lost or
// resurrected keys, and a history that is not linearizable.
func outageHistory(t *testing.T, o outage, disabled gcrule.Rule) (fates, order error) {
	t.Helper()
	var h *History
	opts := Options{
		Partitions: 8, Timeout: time.Second, Detect: 300 * time.Millisecond, RepairEvery: 2 * time.Second,
		Grace: 100 * time.Millisecond, OutageGrace: 100 * time.Millisecond, disabled: disabled,
	}
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		names := slices.Clone(three)
		rand.New(rand.NewPCG(c.Seed(), 7)).Shuffle(3, func(i, j int) { names[i], names[j] = names[j], names[i] })
		load := c.Load(LoadOptions{Writers: 8, Deletes: 0.45, Every: 60 * time.Millisecond})
		record := c.Record(HistoryOptions{Keys: 40, Clients: 8, Deletes: 0.2, Every: 60 * time.Millisecond})
		c.Pass(2 * time.Second)
		o.run(c, names[0], names[1], names[2])
		c.AwaitSettled()
		c.Pass(2 * time.Second)
		h = record.Stop()
		fates = errors.Join(errors.Join(load.Stop().Wrong...), c.CheckSet(), c.CheckGone())
		if disabled == 0 {
			awaitNoTombstones(c)
			c.Converge()
		}
	})
	order = h.Check(checkerPatience)
	if errors.Is(order, errInconclusive) {
		reportHistory(t, "the registers", order)
		return fates, nil
	}
	return fates, order
}

func TestOutageHistories(t *testing.T) {
	t.Parallel()
	for name, o := range outages {
		for round := range rounds(t, 1) {
			t.Run(fmt.Sprint(name, round), func(t *testing.T) {
				t.Parallel()
				must(t, errors.Join(outageHistory(t, o, 0)))
			})
		}
	}
}

func TestEachRuleIsNeededByOutageHistories(t *testing.T) {
	t.Parallel()
	for name, o := range outages {
		for _, rule := range o.needs {
			t.Run(fmt.Sprint(name, rule), func(t *testing.T) {
				t.Parallel()
				if rounds(t, 0) == 0 && (rule == gcrule.Threshold || rule == gcrule.Inherit) {
					t.Skipf("the race needs about ten histories; set %s", simnet.RoundsVariable)
				}
				var wrongFate, wrongOrder bool
				for try := 0; !wrongFate || !wrongOrder; try++ {
					if try == 100 {
						t.Fatalf("lost or resurrected keys: %t; not linearizable: %t", wrongFate, wrongOrder)
					}
					fates, order := outageHistory(t, o, rule)
					wrongFate, wrongOrder = wrongFate || fates != nil, wrongOrder || order != nil
				}
			})
		}
	}
}

// storeCopy is a copy of a node's store.
type storeCopy struct {
	entries []kv.Entry
	meta    map[string][]byte
}

// snapshot stops a node, copies its store, and starts it again.
func (c *Cluster) snapshot(name string) storeCopy {
	c.Kill(name)
	old := storeCopy{c.entries(name), map[string][]byte{}}
	for _, meta := range []string{"horizons", "marks"} { // the identity and the ring do not change
		old.meta[meta], _ = c.Store(name).LoadMeta(c.t.Context(), meta)
	}
	c.Restart(name)
	return old
}

func (c *Cluster) restore(name string, old storeCopy) {
	c.Lose(name)
	err := c.Store(name).Apply(c.t.Context(), old.entries, nil)
	for meta, data := range old.meta {
		err = errors.Join(err, c.Store(name).SaveMeta(c.t.Context(), meta, data))
	}
	if err != nil {
		c.t.Fatal(err)
	}
}
