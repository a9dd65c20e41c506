package health

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

func TestMovedStoresAreOneWarningThatStartsWithThisNode(t *testing.T) {
	t.Parallel()
	moved := func(from, to string) Stats {
		return Stats{Network: &netdiag.Report{Move: netdiag.Move{From: from, To: to}}}
	}
	v := View{Self: "n2", Stats: map[string]Stats{"n1": moved("a:1", "b:1"), "n2": moved("c:1", "d:1"), "n3": {}}}
	problems := v.WithNetwork(nil)
	if len(problems) != 1 || problems[0].State != OK || problems[0].Warning == "" {
		t.Fatalf("the problems are %+v, want one warning", problems)
	}
	if what := problems[0].What; !strings.Contains(what, "n2 has moved from c:1 to d:1") || !strings.HasSuffix(what, "; n1 moved too") {
		t.Errorf("the warning is %q", what)
	}
}
