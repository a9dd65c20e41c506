package discovery

import (
	"slices"
	"testing"
	"time"
)

// transfers makes nodes see a transfer with a busy one, until the returned function is called.
func (c *cluster) transfers(busy string, parties ...string) (stop func()) {
	var stopped time.Time
	for name, s := range c.nodes {
		s.WatchTransfers(func(member string) time.Time {
			if (name != busy || !slices.Contains(parties, member)) && (member != busy || !slices.Contains(parties, name)) {
				return time.Time{}
			}
			if at := locked(c, func() time.Time { return stopped }); !at.IsZero() {
				return at
			}
			return time.Now()
		})
	}
	return func() { c.set(func() { stopped = time.Now() }) }
}

// The transfer loses all heartbeats of the named node. Two of five nodes take no part in it.
func TestNameStaysWithANodeWhoseTransferMakesProgress(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		simulate(t, size, func(c *cluster) {
			named := c.agreed(defaultMasterName)
			var others []string
			for _, m := range c.members {
				if m.Name != named {
					others = append(others, m.Name)
				}
			}
			stop := c.transfers(named, others[:2]...)
			c.isolate(named)
			time.Sleep(10 * time.Second)
			if got := c.agreed(defaultMasterName); got != named {
				c.t.Errorf("the name has moved from %s to %s", named, got)
			}
			c.wantEvents(named)

			stop()
			time.Sleep(c.nodes[others[0]].Lookup(c.t.Context()).Timeout + 2*interval)
			if got := c.agreed(defaultMasterName, named); got == named {
				c.t.Errorf("the name is still at %s, which is silent", named)
			}
		})
	}
}
