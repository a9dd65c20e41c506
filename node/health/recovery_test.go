package health

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

func TestCacheDoesNotClaimFullReplication(t *testing.T) {
	t.Parallel()
	r, err := ring.New(ring.Record{
		Version: 1, Cluster: "c", Partitions: 4, Replicas: 1, Cache: true, Members: []ring.Member{{Name: "a", Storage: 1, Weight: 1}},
	})
	if err != nil {
		t.Fatal(err)
	}
	got := WithDataLoss(nil, &topology.State{Ring: r}, membership.NewView(nil), nil, nil)
	if len(got) != 1 || got[0].State != OK || !strings.Contains(got[0].What, "cannot be verified") {
		t.Errorf("problems = %+v", got)
	}
}

func TestQuarantineNamesMissingMembers(t *testing.T) {
	t.Parallel()
	view := membership.NewView([]membership.Node{{Name: "a", Status: membership.Joining}})
	got := WithDataLoss(nil, nil, view, map[string]Stats{"a": {Quarantine: Held}}, []string{"a", "b"})
	if len(got) != 1 || got[0].State != Down || !strings.HasPrefix(got[0].Do, "Start b. If this problem remains, run `thunderdb recover`") {
		t.Errorf("problems = %+v", got)
	}
}
