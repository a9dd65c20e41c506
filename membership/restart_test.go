package membership

import (
	"strings"
	"testing"
	"time"
)

func TestCrashWarnsAtOnceAndShutdownOnlyIfItLasts(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		var log journal
		a := lab.start(t, "a", edits(member, into(&log)))
		b := lab.start(t, "b", edits(member, seeds(a.Addr())))
		c := lab.start(t, "c", edits(member, seeds(a.Addr())))
		seeAll(t, a, b, c)
		expectWarnings := func(want int) {
			t.Helper()
			time.Sleep(fast.Probe)
			if got := strings.Count(log.String(), "[WARN]"); got != want {
				t.Fatalf("%d warnings, want %d:\n%s", got, want, log.String())
			}
		}
		b.leave()
		a.sees(t, "b", Down)
		expectWarnings(0)
		c.kill()
		a.sees(t, "c", Down)
		expectWarnings(1)
		time.Sleep(time.Minute)
		expectWarnings(2)
		if gossip := a.View().Network(); gossip.Starting || len(gossip.Stopped) > 0 {
			t.Errorf("after a minute, Network = %+v; want Starting false and no stopped nodes", gossip)
		}
	})
}

func TestNodeWithoutClusterReportsAnotherOnlyAfterItsStart(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		var log journal
		a := lab.start(t, "a", edits(seeds(lab.freeAddr(t, "127.0.0.1")), into(&log)))
		lab.start(t, "b", edits(member, of("red"), seeds(a.Addr())))
		for _, want := range []bool{false, true} {
			time.Sleep(40 * time.Second)
			if strings.Contains(log.String(), "another cluster") != want {
				t.Fatalf("want a report: %v, but the log is:\n%s", want, log.String())
			}
		}
	})
}
