package health

import (
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/backlog"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

func TestOverloadedNodesAreOneProblemThatFollowsFaults(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.Stats["s1"] = Stats{Process: Process{Load: &Load{Overload: &backlog.Report{Waiting: 300, Wait: 2 * time.Second}}}}
	v.Stats["s2"] = Stats{Process: Process{Load: &Load{Overload: &backlog.Report{Waiting: 100, Wait: time.Second, Shed: 40}}}}
	const want = "the cluster is overloaded at s1 and s2: 400 requests queued for up to 2s, and 40 requests a second refused or abandoned"
	problems := v.Problems()
	if len(problems) != 1 || problems[0].What != want {
		t.Fatalf("the problems are %+v", problems)
	}
	if p := problems[0]; p.State != Degraded || !strings.Contains(p.Do, "spread over all nodes") || !v.Settled() {
		t.Errorf("got %+v; settled: %t", p, v.Settled())
	}

	v.kill(0, 3)
	problems = v.Problems()
	if len(problems) != 2 || problems[0].Kind != problemkind.MemberDown || problems[1].Kind != problemkind.Overloaded {
		t.Errorf("with a member down, the problems are %+v", problems)
	}
}
