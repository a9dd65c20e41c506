// Package e2e tests the program as its users have it: processes, signals,
// network namespaces and containers, and nothing but HTTP and the command line
// between them and the test.
package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9/logging"
)

// binary is the program under test.
var binary string

// programVar names the program if another process has already built it.
const programVar = "E2E_PROGRAM"

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if library := os.Getenv(sentinelClientVar); library != "" {
		runSentinelClient(library)
	}
	// go-redis logs every failed dial to a killed node, which would bury the failures of tests.
	logging.Disable()
	if built := os.Getenv(programVar); built != "" {
		binary = built
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "thunderdb-e2e")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "thunderdb")
	build := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", binary, "..") // as make build does it, with its GOFLAGS
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}

// need ends the test where a tool is missing: as skipped on the machine of
// somebody who may not have it, as failed in CI.
func need(t testing.TB, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			lack(t, "%s is not installed", tool)
		}
	}
}

func lack(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}
