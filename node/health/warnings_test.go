package health

import (
	"strings"
	"testing"
	"time"
)

func TestWarningsLeaveClusterOKAndSettled(t *testing.T) {
	t.Parallel()
	days := func(n int) time.Time { return time.Unix(10000, 0).UTC().AddDate(0, 0, n) }
	for name, c := range map[string]struct {
		stats Stats // of s2 and s3
		want  []string
	}{
		"healthy":      {Stats{StoreFree: 20, StoreSize: 100, Process: Process{CertExpiry: days(31), CAExpiry: days(31)}}, nil},
		"certificate":  {Stats{Process: Process{CertExpiry: days(29)}}, []string{"TLS certificate of s2 and s3 expires in 29 days"}},
		"expired CA":   {Stats{Process: Process{CAExpiry: days(-3)}}, []string{"CA certificate of s2 and s3 expired 3 days ago"}},
		"store":        {Stats{StoreFree: 9, StoreSize: 100}, []string{"s2 is nearly full: 9 B of 100 B", "s3 is nearly full"}},
		"refusals":     {Stats{Process: Process{SizeRefusals: 2, LastSizeRefusal: days(0), MaxValue: 16 << 20}}, []string{"s2 has refused 2 requests", "its value limit is 16 MiB"}},
		"old refusals": {Stats{Process: Process{SizeRefusals: 2, LastSizeRefusal: days(-1)}}, nil},
		"backup":       {Stats{Process: Process{BackupError: "overdue"}}, []string{"overdue"}},
	} {
		v := sightOf(t, 1, 2, 3)
		v.Stats["s2"], v.Stats["s3"] = c.stats, c.stats
		got := v.Problems()
		if len(got) != len(c.want) || Worst(got) != OK || !v.Settled() {
			t.Errorf("%s: got %+v, settled %t", name, got, v.Settled())
			continue
		}
		for i, p := range got {
			if !strings.Contains(p.What, c.want[i]) || p.Warning == "" || p.Do == "" {
				t.Errorf("%s: got %+v, want a warning with %q", name, p, c.want[i])
			}
		}
	}
}

func TestOmittedKeyIndexAdvisesSpaceAndThenARestart(t *testing.T) {
	t.Parallel()
	for free, want := range map[int64]string{
		25 << 20: "Add 97 MiB to its disk, and then restart s2.",
		80 << 20: "There is enough space now, so restart s2 to build the index.",
	} {
		v := sightOf(t, 1, 2, 3)
		v.Stats["s2"] = Stats{OmittedKeyIndex: 64 << 20, StoreFree: free, StoreSize: 100 << 20}
		if got := v.Problems(); len(got) != 1 || got[0].State != OK || got[0].Do != want {
			t.Errorf("with %d bytes free: got %+v, want a warning with %q", free, got, want)
		}
	}
}
