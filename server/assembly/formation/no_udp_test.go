package formation

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

func TestRestartedNodeRefutesSuspicionWithoutUDP(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		p := threeNodes(firstNode, true)
		p.nodes = p.nodes[:2]
		p.datagramLoss = 1
		w := newWorld(t, &p, simnet.NextSeed(t))
		w.scheduleStarts()
		w.settle()
		for range 5 {
			w.schedule([]fault{{kind: crash, node: 2, lasts: 700 * ms}})
			for end := time.Now().Add(6 * time.Second); time.Now().Before(end); w.step() {
				if seen, _ := w.machines[0].instance().pool.View().Find("n2"); seen.Status == membership.Down {
					t.Fatal("n1 has declared n2 down, although n2 has restarted before the suspicion expired")
				}
			}
		}
	})
}
