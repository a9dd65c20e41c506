package health

import (
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
)

func TestSlowMemberIsReportedWithItsEvidence(t *testing.T) {
	t.Parallel()
	const evidence = "s2 is slow: it waits for a CPU for 140ms on average, compared with 1ms on its peers"
	for name, test := range map[string]struct {
		probation time.Duration
		down      []uint64
		state     State
		what, do  string
	}{
		"bypassed":     {state: Degraded, what: evidence, do: "Other members do its work"},
		"needed":       {down: []uint64{3}, state: Degraded, what: evidence, do: "Some requests wait for it"},
		"on probation": {probation: 7 * time.Second, state: OK, what: "s2 was slow (cpu), and gets its work back in 7s", do: "slow again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := sightOf(t, 1, 2, 3)
			v.kill(0, test.down...)
			v.Stats["s2"] = Stats{Slow: &slowness.Verdict{
				Evidence:  slowness.Evidence{Cause: slowness.CPU, Own: 140 * time.Millisecond, Peers: time.Millisecond},
				Probation: test.probation,
			}}
			problems := v.Problems()
			if len(problems) != 1+len(test.down) {
				t.Fatalf("the problems are %+v", problems)
			}
			got := problems[len(problems)-1]
			advised := strings.Contains(got.Do, "Check the CPU limit of s2") && strings.Contains(got.Do, test.do)
			if got.State != test.state || got.What != test.what || !advised {
				t.Errorf("got %+v, want %+v", got, test)
			}
			for _, p := range problems {
				if want := p.What == evidence; (p.Kind == problemkind.MemberSlow) != want {
					t.Errorf("the kind is wrong in %+v", p)
				}
			}
		})
	}
}
