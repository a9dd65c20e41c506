package membership

import (
	"slices"
	"testing"
	"time"
)

// awaits waits until the node reports exactly these silent candidates.
func (n *testNode) awaits(t *testing.T, names ...string) {
	t.Helper()
	n.wait(t, "other silent candidates", func(v *View) bool { return slices.Equal(v.Network().SilentCandidates, names) })
}

func TestSilentCandidateIsAwaited(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		facts            NodeMeta
		atFirst, forEver []string
	}{
		"durable store": {NodeMeta{Founding: true, Lasts: true}, []string{"a"}, []string{"a"}},
		"memory store":  {NodeMeta{Founding: true}, []string{"a"}, nil},
		"no candidate":  {NodeMeta{Lasts: true}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T, lab *lab) {
				a := lab.start(t, "a", func(c *Config) { c.Facts = tc.facts })
				b := lab.start(t, "b", func(c *Config) { c.Seeds = []string{a.Addr()} })
				seeAll(t, a, b)
				a.kill()
				b.wait(t, "a to be silent", func(v *View) bool {
					n, _ := v.Find("a")
					return n.Status == Suspect || n.Status == Down
				})
				if got := b.View().Network().SilentCandidates; !slices.Equal(got, tc.atFirst) {
					t.Errorf("b waits for %v, want %v", got, tc.atFirst)
				}
				time.Sleep(20 * fast.Dead)
				if got := b.View().Network().SilentCandidates; !slices.Equal(got, tc.forEver) {
					t.Errorf("much later, b waits for %v, want %v", got, tc.forEver)
				}
				lab.start(t, "a", at(a.Addr()))
				b.awaits(t)
			})
		})
	}
}

func TestNodeThatAwaitsACandidateIsNotCountedByALaterOne(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		laterAddr := lab.freeAddr(t, "127.0.0.1")
		a := lab.start(t, "a", func(c *Config) { c.Facts = NodeMeta{Founding: true, Lasts: true} })
		b := lab.start(t, "b", func(c *Config) { c.Seeds = []string{a.Addr(), laterAddr} })
		seeAll(t, a, b)
		a.kill()
		b.awaits(t, "a")
		later := lab.start(t, "later", func(c *Config) {
			c.Listen = laterAddr
			c.Seeds = []string{b.Addr()}
		})
		countsB := func(v *View) bool { return v.Seeds()[0].Boot != 0 }
		seeAll(t, b, later)
		time.Sleep(20 * fast.Join)
		if countsB(later.View()) {
			t.Error("b is counted while it waits for a")
		}
		lab.start(t, "a", at(a.Addr()))
		later.wait(t, "b to be counted", countsB)
	})
}

func TestSeedIsUnconfirmedUntilItAnswersACandidateLateEnough(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		seed := lab.start(t, "seed", nil)
		a := lab.start(t, "a", func(c *Config) {
			c.Facts.Founding = true
			c.Seeds = []string{seed.Addr()}
		})
		seeAll(t, a, seed)
		lab.move(seed.Addr(), 1)
		time.Sleep(2 * fast.Silence)
		if got := a.View().Network().Unconfirmed; !slices.Equal(got, []string{seed.Addr()}) {
			t.Errorf("the unconfirmed seeds are %v, want the one that is cut off", got)
		}
		lab.move(seed.Addr(), 0)
		a.wait(t, "the confirmation", func(v *View) bool { return len(v.Network().Unconfirmed) == 0 })
	})
}
