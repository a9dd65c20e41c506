package deploy

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// secrets has files that users create in a copy of the source.
func secrets() []string {
	return []string{
		"certs/clients", "deploy/compose/certs/clients", "deploy/compose/.env", "deploy/systemd/node.key",
		"deploy/systemd/token", "examples/key.pem", "examples/boltstore/backups/1/manifest.json",
	}
}

func TestArchiveHasOnlyTheProjectsFiles(t *testing.T) {
	t.Parallel()
	need(t, "git")
	readFile(t, "../.ci/manual") // A change to it invalidates the cached test result.
	source := t.TempDir()
	shell(t, "..", `.ci/manual "$1"; cp .ci/manual "$1/.ci"`, source)
	check := func(private []string) {
		t.Helper()
		for _, name := range private {
			writeFiles(t, source, map[string]string{name: "secret"})
		}
		archive := t.TempDir()
		shell(t, source, `.ci/manual "$1"`, archive)
		readFile(t, filepath.Join(archive, "deploy/systemd/thunderdb.env"))
		for _, name := range private {
			if _, err := os.Stat(filepath.Join(archive, name)); err == nil {
				t.Errorf("the archive has %s", name)
			}
		}
	}
	check(secrets())
	shell(t, source, "git init -q; git add -f deploy/systemd/thunderdb.env")
	check(append(secrets(), "deploy/helm/my-values.yaml"))
}

func TestGitIgnoresSecretsAtAnyDepth(t *testing.T) {
	t.Parallel()
	need(t, "git")
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{".gitignore": readFile(t, "../.gitignore")})
	ignored := strings.Fields(shell(t, dir, `git init -q; git check-ignore "$@"`, secrets()...))
	if !slices.Equal(ignored, secrets()) {
		t.Errorf("Git ignores only %q", ignored)
	}
}

func TestDockerIgnoresSecretsAtAnyDepth(t *testing.T) {
	t.Parallel()
	left := secrets()
	for line := range strings.Lines(readFile(t, "../.dockerignore")) {
		pattern, anyDepth := strings.CutPrefix(strings.TrimSpace(line), "**/")
		matches := func(element string) bool {
			matched, _ := path.Match(pattern, element)
			return anyDepth && matched
		}
		left = slices.DeleteFunc(left, func(name string) bool { return slices.ContainsFunc(strings.Split(name, "/"), matches) })
	}
	if len(left) > 0 {
		t.Errorf("no pattern for any depth matches %q", left)
	}
}

func TestLicensesNeedNoLicenseInGOROOT(t *testing.T) {
	t.Parallel()
	readFile(t, "../.ci/licenses") // A change to it invalidates the cached test result.
	out := shell(t, "..", `ln -s "$(go env GOROOT)"/* "$1"; rm -f "$1/LICENSE"; GOROOT=$1 .ci/licenses`, t.TempDir())
	_, section, _ := strings.Cut(out, "======== Go ")
	section, _, _ = strings.Cut(section, "========")
	if !strings.Contains(section, "The Go Authors") {
		t.Errorf("the license of Go is %q", section)
	}
}
