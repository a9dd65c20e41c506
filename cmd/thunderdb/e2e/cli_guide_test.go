package e2e

import (
	"strings"
	"testing"
	"time"
)

// The commands of the page run in order as they are written, except for the loopback address.
func TestCommandLineGuideRunsAsWritten(t *testing.T) {
	t.Parallel()
	need(t, "bash")
	page := strings.ReplaceAll(read(t, "../../../docs/use/cli.md"), "127.0.0.1", startCluster(t, 3)[0].ip)
	steps := tour(page)
	if len(steps) == 0 || len(steps) != strings.Count(page, "\n$ ") {
		t.Fatalf("found %d of the page's commands", len(steps))
	}
	shell := tutorialShell{t: t, dir: t.TempDir()}
	for _, s := range steps {
		switch variable, isExport := strings.CutPrefix(s.command, "export "); {
		case isExport:
			shell.env = append(shell.env, variable)
		case s.command == "thunderdb status":
			awaitEvery(t, statusInterval, 2*time.Minute, func() error { return shell.check(s) })
		default:
			if err := shell.check(s); err != nil {
				t.Fatal(err)
			}
		}
	}
}
