package e2e

import (
	"os/exec"
	"strings"
	"testing"
)

func TestDocumentedTransfer(t *testing.T) {
	t.Parallel()
	need(t, "bash", "curl")
	n := startCluster(t, 1)[0]
	_, section, _ := strings.Cut(read(t, "../../../docs/use/http.md"), "\n## Transactions\n")
	section, _, _ = strings.Cut(section, "\n## ")
	steps := tour(strings.ReplaceAll(section, "\n    ", " ")) // joins the lines of a command
	if len(steps) != 2 {
		t.Fatalf("found %d commands, want 2", len(steps))
	}
	for _, step := range steps {
		out, err := exec.CommandContext(t.Context(), "bash", "-c", strings.ReplaceAll(step.command, "localhost:8080", n.base)).Output()
		if err != nil || !step.want.MatchString(plain(string(out))) {
			t.Errorf("$ %s\n%s\n(%v) want %v", step.command, out, err, step.want)
		}
	}
}
