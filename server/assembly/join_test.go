package assembly

import (
	"net/netip"
	"testing"
	"time"
)

func TestWaitBeforeBootstrap(t *testing.T) {
	t.Parallel()
	const own, other = "10.0.0.1:7946", "10.0.0.2:7946"
	for name, test := range map[string]struct {
		gossip   string
		join     Join
		seedless bool
		wait     time.Duration
	}{
		"a fixed port":       {own, Join{}, true, callWait},
		"a random port":      {"10.0.0.1:0", Join{}, false, 0},
		"a new cluster":      {own, Join{New: true}, false, 0},
		"expected nodes":     {own, Join{Expect: 3}, true, seedWait},
		"its own only seed":  {own, Join{Seeds: []string{own}}, true, seedWait},
		"another seed":       {own, Join{Seeds: []string{own, other}}, false, seedWait},
		"an unresolved seed": {own, Join{Seeds: []string{"db"}}, false, seedWait},
	} {
		join := test.join
		var resolved []netip.AddrPort
		for _, seed := range join.Seeds {
			if addr, err := netip.ParseAddrPort(seed); err == nil {
				resolved = append(resolved, addr)
			}
		}
		join.Seedless = join.DependsOnCalls(netip.MustParseAddrPort(test.gossip), resolved)
		if join.Seedless != test.seedless || join.bootstrapWait() != test.wait {
			t.Errorf("%s: seedless is %t and the wait %v, want %t and %v", name, join.Seedless, join.bootstrapWait(), test.seedless, test.wait)
		}
	}
}

func TestOnlyASingleNodeExpectsNoOthers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		join Join
		want bool
	}{
		"no flags":             {Join{}, false},
		"one pod":              {Join{Seeds: []string{"db-0"}, Expect: 1}, false},
		"a seed":               {Join{Seeds: []string{"db-0"}}, true},
		"one of two seeds":     {Join{Seeds: []string{"db-0", "db-1"}, Expect: 1}, true},
		"two pods":             {Join{Seeds: []string{"db-0", "db-1"}, Expect: 2}, true},
		"a replication factor": {Join{Expect: 1, Replicas: 3}, true},
	} {
		if got := test.join.expectsOthers(); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
