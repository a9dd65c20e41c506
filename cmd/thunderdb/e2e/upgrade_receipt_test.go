package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
)

// Each program finds the receipt that the other one has left, so neither takes a full backup.
func TestBackupChainSurvivesUpgradesAndRollbacks(t *testing.T) {
	t.Parallel()
	for _, r := range releasesSince(receiptsRelease) {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			n := r.startAlone(t)[0]
			for i := range 100 {
				expect(t, 201, http.MethodPut, n.key(fmt.Sprint(i)), "value")
			}
			target := t.TempDir()
			backUpWithOwnProgram(t, n, target)
			for _, program := range []string{binary, r.program(t)} {
				n.restartAs(program)
				awaitReady(t, n)
				if out := backUpWithOwnProgram(t, n, target); !strings.Contains(out, "incremental since") {
					t.Errorf("%s has not continued the chain: %s", program, out)
				}
			}
			n.succeed("backups", target, "--verify")
		})
	}
}

// backUpWithOwnProgram takes a backup with the program that a node runs, and returns its output.
func backUpWithOwnProgram(t *testing.T, n *node, target string) string {
	t.Helper()
	out, err := exec.Command(n.program, "backup", target, "--addr", n.url("")).CombinedOutput()
	if err != nil {
		t.Fatalf("backup: %v\n%s", err, out)
	}
	return string(out)
}
