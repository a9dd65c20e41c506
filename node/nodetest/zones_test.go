package nodetest

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/node/health"
)

func TestFirstZonesWaitForTheOtherMembers(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 4, Options{Seed: 1, Partitions: 64})
		o.write("before", 32)
		expect := func(warning bool, zones ...string) {
			t.Helper()
			o.pass(amplyLater)
			o.c.AwaitSettled()
			st := o.status("n1")
			var got []string
			for _, m := range st.Members {
				got = append(got, m.Zone)
			}
			warns := slices.ContainsFunc(st.Problems, func(p health.Problem) bool { return p.Warning == "zone" })
			if !slices.Equal(got, zones) || len(st.Pending) > 0 || warns != warning {
				t.Fatalf("the zones are %q, want %q; pending: %v; problems: %+v", got, zones, st.Pending, st.Problems)
			}
		}
		before := o.newestVersion()
		o.startAs("n4", machine{zone: "a"})
		expect(true, "", "", "", "")
		if o.newestVersion() != before {
			t.Error("a deferred zone has changed the ring")
		}
		o.startAs(o.newName(), machine{zone: "b"})
		expect(true, "", "", "", "", "")
		o.startAs("n3", machine{zone: "c"})
		expect(false, "", "", "c", "a", "b")
		o.repairAndVerify(0)
	})
}
