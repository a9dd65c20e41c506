package deploy

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// runMake runs a target as root on a machine that has none of its tools. Its apt-get only prints
// the arguments and fails, and its go prints the arguments.
func runMake(t *testing.T, target string, env ...string) (string, error) {
	t.Helper()
	need(t, "make")
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"Makefile": readFile(t, "../Makefile"),
		"tests.mk": readFile(t, "../.ci/tests.mk"),
		"install":  readFile(t, "../.ci/install"),
		"compile":  readFile(t, "../.ci/compile"),
		"test":     readFile(t, "../.ci/test"),
	})
	// The shell writes the programs: one that this process had open for writing could be busy for exec.
	script := `cd "$0"; mkdir .ci path bench; cp install compile test tests.mk .ci; chmod +x .ci/*
		printf '#!/bin/sh\necho "${0##*/} $*" >&2; [ "${0##*/}" = go ]\n' >path/go
		printf '#!/bin/sh\necho 0\n' >path/id
		chmod +x path/*; cp path/go path/apt-get
		for tool in make mkdir grep; do ln -s "$(command -v $tool)" path; done
		PATH=$PWD/path exec make -s "$1"`
	shell := exec.CommandContext(t.Context(), "sh", "-ec", script, dir, target)
	shell.Env = append([]string{"PATH=" + os.Getenv("PATH")}, env...)
	out, err := shell.CombinedOutput()
	return string(out), err
}

func TestMakeTestAnnouncesOnlyTheServersThatItNeeds(t *testing.T) {
	t.Parallel()
	out, err := runMake(t, "test")
	if first, _, _ := strings.Cut(out, "\n"); !strings.HasSuffix(first, "starting them: redis-server redis-tools memcached jq") {
		t.Errorf("the first line does not announce the packages:\n%s", out)
	}
	if strings.Contains(out, "prometheus") || strings.Contains(out, "systemd") {
		t.Errorf("make test asks for packages that it does not need:\n%s", out)
	}
	if err != nil || !strings.Contains(out, "skipped") || !strings.Contains(out, "go test") {
		t.Errorf("the tests must run without the packages: %v\n%s", err, out)
	}
}

func TestMakeTestRunsOnlyTheSelectedPackages(t *testing.T) {
	t.Parallel()
	out, err := runMake(t, "test", "MAKEFLAGS=PKG=./node/peer")
	if err != nil || strings.Count(out, "go test") != 1 || !strings.HasSuffix(out, " ./node/peer\n") {
		t.Errorf("got %v:\n%s", err, out)
	}
}

func TestMakeInstallsNoServer(t *testing.T) {
	t.Parallel()
	server := regexp.MustCompile(`(?m)^apt-get .* (redis-server|memcached|nginx|prometheus|etcd-server)\b.*`)
	for _, target := range []string{"test", "deploycheck", "e2e", "race", "bench"} {
		out, _ := runMake(t, target)
		calls := server.FindAllString(out, -1)
		if len(calls) == 0 {
			t.Errorf("make %s asks for no server:\n%s", target, out)
		}
		for _, call := range calls {
			if !strings.Contains(call, "--download-only") {
				t.Errorf("make %s installs a server: %s", target, call)
			}
		}
	}
}

func TestMissingPackageFailsInCI(t *testing.T) {
	t.Parallel()
	if out, err := runMake(t, "test", "CI=true"); err == nil || !strings.Contains(out, "missing: redis-server") {
		t.Errorf("got %v:\n%s", err, out)
	}
}
