package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// countWaits runs a request 20 times, 200 ms apart, and returns how often it took at least limit.
func countWaits(c listedCluster, limit time.Duration, request func()) (waits int) {
	for range 20 {
		began := time.Now()
		request()
		if time.Since(began) >= limit {
			waits++
		}
		c.Pass(200 * time.Millisecond)
	}
	return waits
}

func TestListingsWaitOnceForAMemberThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	faults := map[string]func(c listedCluster, name string){
		"silent": func(c listedCluster, name string) { c.Network().Transit(name, "n1", Transit{Delay: time.Hour}) },
		"hung":   func(c listedCluster, name string) { c.Hang(name, true) },
	}
	for _, test := range []struct{ fault, member string }{
		{"silent", "n2"}, {"silent", "n3"}, {"hung", "n1"}, {"hung", "n2"}, {"hung", "n3"},
	} {
		t.Run(fmt.Sprint(test.member, " ", test.fault), func(t *testing.T) {
			t.Parallel()
			listedScenario(t, 3, false, func(t *testing.T, c listedCluster) {
				faults[test.fault](c, test.member)
				defer c.Unhang(test.member)
				waits := countWaits(c, 40*time.Millisecond, func() {
					page, err := c.Node("n1").List(t.Context(), node.ListRequest{Limit: 10, Values: true, Order: peer.ByKey})
					if err != nil || len(page.Entries) != 10 {
						t.Fatalf("got %d keys and %v, want 10", len(page.Entries), err)
					}
				})
				if waits > 1 {
					t.Errorf("%d pages waited, want at most one", waits)
				}
			})
		})
	}
}

func TestCountsStopWaitingForASilentMember(t *testing.T) {
	t.Parallel()
	listedScenario(t, 3, false, func(t *testing.T, c listedCluster) {
		c.Network().Transit("n2", "n1", Transit{Delay: time.Hour})
		waits := countWaits(c, 100*time.Millisecond, func() {
			_, err := c.Node("n1").Count(t.Context())
			must(t, err)
		})
		if waits > 5 {
			t.Errorf("%d counts waited, want only those of the first second", waits)
		}
	})
}
