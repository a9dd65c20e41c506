package top

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
)

func TestSlowNodeIsTheFirstFinding(t *testing.T) {
	t.Parallel()
	m := New("n1", hclog.NewNullLogger())
	m.WriteLatency = func() time.Duration { return time.Second }
	m.Slowness = func() *slowness.Verdict {
		return &slowness.Verdict{Evidence: slowness.Evidence{Cause: slowness.Store, Own: time.Second, Peers: 2 * time.Millisecond}}
	}
	want := client.Finding{Kind: "slow_node", Text: "n1 is slow: a write to its store takes 1s on average, compared with 2ms on its peers"}
	if got := m.Top(t.Context(), &auth.Grant{}, 1).Findings; len(got) == 0 || got[0] != want {
		t.Errorf("got %+v, want first %+v", got, want)
	}
}
