package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestShellCommandKeepsQuotedPaths(t *testing.T) {
	t.Parallel()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	output := filepath.Join(t.TempDir(), "two words")
	line := `"` + program + `" -test.list=TestShellCommand >"` + output + `"`
	if out, err := shellCommand(t.Context(), line).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	if listed, err := os.ReadFile(output); len(listed) == 0 {
		t.Errorf("%s wrote nothing: %v", line, err)
	}
}
