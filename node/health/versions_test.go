package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/membership"
)

func TestStatusNamesAMemberOfAnObsoleteRelease(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	nodes := slices.Clone(v.Pool.Nodes())
	nodes[1].Software = "0.13.0-dev+03c381434645"
	nodes[2].Software = "0.12.0-dev+ea7a29c21741"
	nodes[2].Obsolete = true
	v.Pool = membership.NewView(nodes)

	problems := v.versions()
	if len(problems) != 1 {
		t.Fatalf("got %+v, want one problem", problems)
	}
	if p := problems[0]; p.Kind != problemkind.IncompatibleVersion || p.State != Degraded || !strings.Contains(p.What, "s3 is refused: its version (0.12.0)") {
		t.Errorf("got %+v", p)
	}
}
