// Package deploy tests what is here for those who run ThunderDB.
package deploy

import (
	"os"
	"os/exec"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	m.Run()
}

// need ends the test where a tool is missing: as failed in CI, and as skipped elsewhere.
func need(t *testing.T, tool string) {
	t.Helper()
	_, err := exec.LookPath(tool)
	switch {
	case err == nil:
	case os.Getenv("CI") == "true":
		t.Fatal(err)
	default:
		t.Skip(err)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
