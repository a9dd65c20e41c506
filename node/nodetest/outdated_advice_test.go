package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/health"
)

func TestRepairDoesNotBlameAMemberThatHasReturned(t *testing.T) {
	t.Parallel()
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		fillPartitions(t, c)
		c.Kill("n3")
		c.damage("n1", partitionOfKey("k1"), nil)()
		c.Pass(time.Minute)

		c.Restart("n3")
		c.life("n1").store.saveDelay.Store(int64(2 * time.Second)) // The next attempt takes a while.
		sawRepair := false
		for end := time.Now().Add(25 * time.Second); time.Now().Before(end); c.Pass(200 * time.Millisecond) {
			st, err := c.Node("n2").Status(t.Context())
			must(t, err)
			at := slices.IndexFunc(st.Problems, func(p health.Problem) bool { return p.Kind == problemkind.Damage })
			if at < 0 {
				break
			}
			sawRepair = sawRepair || st.Problems[at].Transient
			if st.Problems[at].Advice.Has(remedy.Unblock) {
				t.Fatalf("status reports %+v", st.Problems[at])
			}
		}
		if !sawRepair {
			t.Error("status has never reported the repair as in progress")
		}
		awaitRepaired(c, "n1")
	})
}
