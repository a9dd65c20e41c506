package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/membership"
)

func TestStatusNamesMembersOfUnsupportedReleases(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		version  string
		obsolete bool
		kind     string
		state    State
	}{
		{version: feature.CurrentRelease},
		{version: "0.13.0-dev+03c381434645"},
		{version: "0.12.0-dev+ea7a29c21741", kind: problemkind.UpgradeUnfinished, state: OK},
		{version: "cd2f5df30b03", obsolete: true, kind: problemkind.IncompatibleVersion, state: Degraded},
	} {
		v := sightOf(t, 1, 2, 3)
		nodes := slices.Clone(v.Pool.Nodes())
		for i := range nodes {
			nodes[i].Software = feature.CurrentRelease
		}
		nodes[2].Software = c.version
		nodes[2].Obsolete = c.obsolete
		v.Pool = membership.NewView(nodes)

		problems := v.versions()
		if c.kind == "" {
			if len(problems) > 0 {
				t.Errorf("%s: got %+v, want no problem", c.version, problems)
			}
			continue
		}
		if len(problems) != 1 || problems[0].Kind != c.kind || problems[0].State != c.state {
			t.Fatalf("%s: got %+v, want one %s", c.version, problems, c.kind)
		}
		if text := fmt.Sprintf("%+v", problems[0]); !strings.Contains(text, "s3") {
			t.Errorf("%s: s3 is not named in %q", c.version, text)
		}
	}
}
