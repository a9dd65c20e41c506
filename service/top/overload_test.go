package top

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/limits/overload"
)

func TestOverloadNeedsLongWaitsOrShedRequests(t *testing.T) {
	t.Parallel()
	short := reading{gate: overload.Stats{Overloaded: true, Waiting: 500, Wait: 300 * time.Millisecond}}
	long := reading{gate: overload.Stats{Overloaded: true, Waiting: 500, Wait: time.Hour}}
	stuck := reading{gate: overload.Stats{Waiting: 500, Wait: time.Hour}}
	abandoned := func(total uint64) reading { return reading{gate: overload.Stats{Overloaded: true, Abandoned: total}} }
	for name, test := range map[string]struct {
		readings []reading
		want     bool
	}{
		"just started":          {[]reading{{}}, false},
		"merely busy":           {[]reading{short, short, short, short}, false},
		"one stall":             {[]reading{short, long, short}, false},
		"an outage":             {[]reading{stuck, stuck, stuck}, false},
		"long waits":            {[]reading{short, long, long}, true},
		"clients give up":       {[]reading{{}, abandoned(5), abandoned(9)}, true},
		"they gave up long ago": {[]reading{abandoned(9), abandoned(9), abandoned(9)}, false},
		"refusals over HTTP":    {[]reading{{}, {turnedAway: 1}, {turnedAway: 2}}, true},
		"a lull":                {[]reading{long, long, long, {}, {}}, true},
		"it is over":            {[]reading{long, long, long, {}, {}, {}}, false},
	} {
		if got := overloadOf(test.readings); (got != nil) != test.want {
			t.Errorf("%s: got %v, want overloaded: %t", name, got, test.want)
		}
	}
}

func TestOverloadIsAFindingAndIsLoggedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		m := New("n1", hclog.New(&hclog.LoggerOptions{Output: &log}))
		m.Admission = func() overload.Stats { return overload.Stats{Overloaded: true, Waiting: 700, Wait: time.Hour} }
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		m.Run(ctx)
		want := client.Finding{Kind: "overload", Text: "the cluster is overloaded at n1: 700 requests queued for up to 1h0m0s"}
		if got := m.Top(t.Context(), &auth.Grant{}, 1).Findings; len(got) != 1 || got[0] != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if strings.Count(log.String(), "overloaded") != 1 {
			t.Errorf("the log is:\n%s", &log)
		}
	})
}
