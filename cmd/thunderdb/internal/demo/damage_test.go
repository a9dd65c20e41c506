package demo

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
)

func TestDamageIsOutstandingUntilFoundOrVerified(t *testing.T) {
	t.Parallel()
	before := client.Member{DamageFound: 3, LastScrub: time.Unix(10, 0)}
	restarted := client.Member{DamageFound: 3}
	scrubbed := func(at int64) client.Member { return client.Member{DamageFound: 3, LastScrub: time.Unix(at, 0)} }
	for _, test := range []struct {
		name      string
		file      chaos.FileType
		restarted bool
		reports   []client.Member // Only the last one ends the wait.
	}{
		{"found", chaos.TableFile, false, []client.Member{before, {DamageFound: 4}}},
		{"table of a running node", chaos.TableFile, false, []client.Member{before, scrubbed(11), scrubbed(11), scrubbed(41)}},
		{"table of a restarted node", chaos.TableFile, true, []client.Member{restarted, scrubbed(16)}},
		{"log", chaos.LogFile, true, []client.Member{restarted}},
	} {
		o := newOutstanding(before, test.file, test.restarted)
		for i, report := range test.reports {
			if got, want := o.observe(report), i == len(test.reports)-1; got != want {
				t.Errorf("%s: report %d: examined = %t, want %t", test.name, i, got, want)
			}
		}
	}
}

func TestOnlyAHealthyClusterIsDamaged(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		state   client.Cluster
		healthy bool
	}{
		{client.Cluster{State: client.StateOK, Settled: true, Members: []client.Member{{DamageFound: 1}}}, true},
		{client.Cluster{State: client.StateOK, Settled: true, Members: []client.Member{{DamagedFile: "4.sst"}}}, false},
		{client.Cluster{State: client.StateOK}, false},
		{client.Cluster{State: client.StateDegraded, Settled: true}, false},
	} {
		if err := checkHealthy(&test.state); (err == nil) != test.healthy {
			t.Errorf("%+v: %v", test.state, err)
		}
	}
}
