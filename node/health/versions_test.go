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
	nodes[1].Software = "0.15.0-dev+b5460e4593a2"
	nodes[2].Software = "0.14.0-dev+b0438e3fa7de"
	nodes[2].Obsolete = true
	v.Pool = membership.NewView(nodes)
	delete(v.Stats, "s3") // It cannot be asked.

	problems := v.Problems()
	if len(problems) == 0 {
		t.Fatal("there is no problem")
	}
	if p := problems[0]; p.Kind != problemkind.IncompatibleVersion || p.State != Degraded || !strings.Contains(p.What, "s3 is refused: its version (0.14.0)") {
		t.Errorf("got %+v", p)
	}
}

func TestStatusIsDownUntilTheMigrationEnds(t *testing.T) {
	t.Parallel()
	for levels, want := range map[membership.Levels]State{
		{Supported: 3}:                          Down,
		{Supported: 3, Required: 3}:             Down,
		{Supported: 3, Required: 3, Enabled: 3}: OK,
	} {
		v := sightOf(t, 1, 2, 3)
		nodes := slices.Clone(v.Pool.Nodes())
		for i := range nodes {
			nodes[i].Levels = levels
		}
		v.Pool = membership.NewView(nodes)
		if problems := v.Problems(); Worst(problems) != want {
			t.Errorf("at %+v: got %+v, want %v", levels, problems, want)
		}
	}
}
