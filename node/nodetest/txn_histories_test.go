package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// txnFaults each last from their start to their repair. They return the nodes that were affected.
var txnFaults = map[string]func(c *txnCluster, dice *rand.Rand, victim string) []string{
	"kill": func(c *txnCluster, dice *rand.Rand, victim string) []string {
		c.Kill(victim)
		c.Pass(within(dice, 4*time.Second))
		c.Restart(victim)
		return nil // its own clients get no replies
	},
	"kill all": func(c *txnCluster, dice *rand.Rand, _ string) []string {
		faults["kill all"](c.Cluster, dice)
		return c.Members()
	},
	"pause": func(c *txnCluster, dice *rand.Rand, victim string) []string {
		c.Pause(victim)
		c.Pass(within(dice, 8*time.Second))
		c.Resume(victim)
		return []string{victim}
	},
	"one way": func(c *txnCluster, dice *rand.Rand, victim string) []string {
		others, inbound := c.others(victim), dice.IntN(2) == 0
		dice.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		others = others[:1+dice.IntN(len(others))]
		for _, other := range others {
			if inbound {
				c.Network().Cut(other, victim, Stall)
			} else {
				c.Network().Cut(victim, other, Stall)
			}
		}
		c.Pass(within(dice, 8*time.Second))
		c.Heal()
		return []string{victim}
	},
	"join and leave": func(c *txnCluster, dice *rand.Rand, victim string) []string {
		c.Join(fmt.Sprintf("m%d", dice.Uint32()))
		if err := c.Leave(c.t.Context(), victim); err != nil {
			c.t.Errorf("leave: %v", err)
		}
		return []string{victim}
	},
}

// others returns the live nodes other than one.
func (c *txnCluster) others(but string) []string {
	return slices.DeleteFunc(c.Live(), func(name string) bool { return name == but })
}

// Transactions and plain commands on the same keys are strictly serializable while a fault hits first
// the executor and then any node. Clients of the other nodes learn the outcome of their transactions.
func TestTransactionHistories(t *testing.T) {
	t.Parallel()
	testHistories(t, false)
}

func testHistories(t *testing.T, tagged bool) {
	for name, fault := range txnFaults {
		for round := range rounds(t, 1) {
			t.Run(fmt.Sprint(name, round), func(t *testing.T) {
				t.Parallel()
				var load *txnLoad
				txnScenario(t, Options{Nodes: five, Grace: 2 * time.Second, OutageGrace: 2 * time.Second, RepairEvery: 5 * time.Second, retain: brief}, func(t *testing.T, c *txnCluster) {
					dice := rand.New(rand.NewPCG(c.Seed(), 7))
					var tags []string
					if tagged {
						tags = c.tags(2)
					}
					load = c.startLoad(tags...)
					defer load.stop()
					var affected []string
					for i := range 2 {
						load.awaitCommits(20 + dice.IntN(20))
						victim := c.executor()
						if tagged && c.Seed()%2 == 0 {
							victim = c.executorOf(c.home(tags[0]))
						}
						if live := c.Live(); i > 0 {
							victim = live[dice.IntN(len(live))]
						}
						affected = append(affected, fault(c, dice, victim)...)
						c.AwaitSettled()
					}
					load.awaitCommits(20)
					load.finish()
					if tagged {
						c.expectHandoffs()
					}
					var uncertain []string
					for name, replies := range load.uncertain {
						if !slices.Contains(affected, name) {
							uncertain = append(uncertain, replies...)
						}
					}
					if len(uncertain) > 0 {
						t.Errorf("%d transactions succeeded, and healthy nodes answered %q", load.committed, uncertain)
					}
				})
				load.check(t)
			})
		}
	}
}
